package order

import "math/bits"

// The denominators of rates in parts per million and per billion.
const (
	million = 1_000_000
	billion = 1_000_000_000
)

// MaxAmount is the maximum worth of one order, and of all lots of an account together,
// in minor units. It keeps the sums of an account within an int64; package account has
// the proof.
const MaxAmount = 1 << 60

const maxAmount = int64(MaxAmount)

// Rounding says how to round a quotient that is not whole.
type Rounding uint8

// The roundings.
const (
	Down    Rounding = iota // towards zero
	Up                      // away from zero
	Nearest                 // halves away from zero
)

// MulDiv returns a × b / c for a, b ≥ 0 and c > 0, with a 128-bit product. ok is false
// if an argument is out of range or the quotient does not fit into an int64.
func MulDiv(a, b, c int64, r Rounding) (quotient int64, ok bool) {
	if a < 0 || b < 0 || c <= 0 {
		return 0, false
	}
	hi, lo := bits.Mul64(uint64(a), uint64(b))
	if hi >= uint64(c) {
		return 0, false
	}
	q, rem := bits.Div64(hi, lo, uint64(c))
	if r == Up && rem > 0 || r == Nearest && rem >= uint64(c)-rem {
		q = max(q, q+1) // it must not wrap to 0
	}
	return int64(q), q <= 1<<63-1
}

func abs(v int64) int64 { return max(v, -v) }

// Part returns a × b / c, rounded towards zero, for 0 ≤ b ≤ c and c > 0. a may be below zero.
func Part(a, b, c int64) int64 {
	part, _ := MulDiv(abs(a), b, c, Down)
	if a < 0 {
		return -part
	}
	return part
}

// share is MulDiv for a quotient that is known to fit. Terms that passed Check guarantee that: amounts stay below
// MaxAmount, rates below one.
func share(a, b, c int64, r Rounding) int64 {
	q, ok := MulDiv(a, b, c, r)
	if !ok {
		return maxAmount
	}
	return q
}

// atRate returns (|amount| × rate + bias) / of, for rate ≤ of ≤ billion. A bias of of−1 rounds up, and of/2 to the
// nearest. It needs no 128-bit division, and is small enough to be inlined, so the divisor becomes a constant.
func atRate(amount int64, rate, of, bias uint64) int64 {
	a := uint64(abs(amount))
	return int64(a/of*rate + (a%of*rate+bias)/of)
}

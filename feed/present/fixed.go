package present

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"math/bits"
	"strconv"

	"github.com/countinghouse/countinghouse/record"
)

// Fixed is a price, a quantity or a number of lots: a 128-bit count of 10^-12. Equal numbers have equal bytes.
type Fixed struct {
	high int64
	low  uint64
}

const fixedDecimals = record.NumberDecimalsMax

var (
	// unstated stands for a number that an engine has left out.
	unstated = Fixed{high: math.MinInt64}
	one      = fixedOf(1, 0)
)

var powersOfTen = [fixedDecimals + 1]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12}

// fixedOf returns units × 10^-decimals.
func fixedOf(units int64, decimals uint8) Fixed {
	return Fixed{units >> 63, uint64(units)}.scaled(Fixed{low: powersOfTen[fixedDecimals-min(decimals, fixedDecimals)]})
}

func fixedOfNumber(n record.Number) Fixed {
	if !n.IsStated {
		return unstated
	}
	return fixedOf(n.Units, n.Decimals)
}

// IsStated is false for a number that an engine has left out.
func (f Fixed) IsStated() bool { return f != unstated }

func (f Fixed) isPositive() bool { return f.compare(Fixed{}) > 0 }

func (f Fixed) compare(other Fixed) int {
	return cmp.Or(cmp.Compare(f.high, other.high), cmp.Compare(f.low, other.low))
}

func (f Fixed) plus(other Fixed) Fixed {
	low, carry := bits.Add64(f.low, other.low, 0)
	return Fixed{f.high + other.high + int64(carry), low}
}

func (f Fixed) minus(other Fixed) Fixed {
	low, borrow := bits.Sub64(f.low, other.low, 0)
	return Fixed{f.high - other.high - int64(borrow), low}
}

func (f Fixed) atMost(other Fixed) Fixed {
	if f.compare(other) > 0 {
		return other
	}
	return f
}

// scaled multiplies the two counts.
func (f Fixed) scaled(by Fixed) Fixed {
	high, low := bits.Mul64(f.low, by.low)
	return Fixed{int64(high) + f.high*int64(by.low) + int64(f.low)*by.high, low}
}

// split divides a count that is not negative by 10^12.
func (f Fixed) split() (whole Fixed, fraction uint64) {
	const unit = 1e12
	low, fraction := bits.Div64(uint64(f.high)%unit, f.low, unit)
	return Fixed{f.high / unit, low}, fraction
}

// timesLot turns whole lots into a quantity.
func (f Fixed) timesLot(lot Fixed) Fixed {
	if lot == one || !f.IsStated() {
		return f
	}
	whole, _ := f.split()
	return whole.scaled(lot)
}

// whole returns the number without its fraction. It must fit, and not be negative.
func (f Fixed) whole() int64 {
	whole, _ := f.split()
	return int64(whole.low)
}

func (f Fixed) big() *big.Int {
	n := big.NewInt(f.high)
	return n.Add(n.Lsh(n, 64), new(big.Int).SetUint64(f.low))
}

func fixedOfBig(n *big.Int) Fixed {
	low, high := record.SplitUnits(n)
	return Fixed{high + low>>63, uint64(low)}
}

// String returns the digits without trailing zeros, or "" if the number was not stated.
func (f Fixed) String() string { return string(f.AppendTo(nil)) }

// AppendTo appends what String returns.
func (f Fixed) AppendTo(text []byte) []byte {
	if !f.IsStated() {
		return text
	}
	if f.high < 0 {
		return Fixed{}.minus(f).AppendTo(append(text, '-'))
	}
	whole, fraction := f.split()
	if whole.high == 0 {
		text = strconv.AppendUint(text, whole.low, 10)
	} else {
		text = whole.big().Append(text, 10)
	}
	if fraction == 0 {
		return text
	}
	point := len(text)
	text = strconv.AppendUint(text, powersOfTen[fixedDecimals]+fraction, 10) // the point replaces the leading 1
	text[point] = '.'
	return bytes.TrimRight(text, "0")
}

// Amount is a balance, a profit, a fee or a position; see record.JoinUnits. The zero value was not stated.
type Amount struct {
	low, high int64
	decimals  uint8
	isStated  bool
}

func amountOf(units int64, decimals uint8) Amount {
	return Amount{low: units, decimals: decimals, isStated: true}
}

func wideAmountOf(low, high int64, decimals uint8) Amount {
	if decimals == record.UnstatedDecimals {
		return Amount{}
	}
	return Amount{low, high, decimals, true}
}

// isZero is also true for an amount that was not stated.
func (a Amount) isZero() bool { return a.low == 0 && a.high == 0 }

// String returns the digits without trailing zeros, or "" if the amount was not stated.
func (a Amount) String() string { return string(a.AppendTo(nil)) }

// Units returns the minor units of an amount of our exchange.
func (a Amount) Units() int64 { return a.low }

// AppendTo appends what String returns.
func (a Amount) AppendTo(text []byte) []byte {
	if !a.isStated {
		return text
	}
	var room [48]byte
	digits := strconv.AppendInt(room[:0], a.low, 10)
	if a.high != 0 {
		digits = record.JoinUnits(a.low, a.high).Append(nil, 10)
	}
	if digits[0] == '-' {
		text, digits = append(text, '-'), digits[1:]
	}
	wholeDigits := len(digits) - int(a.decimals)
	if wholeDigits > 0 {
		text, digits = append(text, digits[:wholeDigits]...), digits[wholeDigits:]
	} else {
		text = append(text, '0')
	}
	digits = bytes.TrimRight(digits, "0")
	if len(digits) == 0 {
		return text
	}
	text = append(text, '.')
	for range -wholeDigits {
		text = append(text, '0')
	}
	return append(text, digits...)
}

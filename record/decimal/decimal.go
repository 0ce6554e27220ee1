// Package decimal reads and prints exact numbers. Every order and every published event passes through it, so parsing
// allocates nothing.
package decimal

import (
	"math"
	"math/big"
	"slices"
)

// Decimal is the exact number Units × 10^-Scale, unless it is wide. It converts to and from countinghouse.Decimal.
type Decimal struct {
	Units int64
	Scale uint8
	// Rest is what the magnitude of Units lacks, in 10^-18 of a unit. Only ParseAmount sets it.
	Rest Uint128
}

// statedZero is a parsed 0 without decimals. Only its scale can tell it from the zero value.
var statedZero = Decimal{Scale: math.MaxUint8}

// Plain turns statedZero into the zero value.
func (d Decimal) Plain() Decimal {
	if d == statedZero {
		return Decimal{}
	}
	return d
}

// DigitsMax is the number of digits that always fit into an int64.
const DigitsMax = 18

// String returns the number with Scale digits after the point, or more if it is wide.
func (d Decimal) String() string {
	var room [32]byte
	return string(d.AppendTo(room[:0]))
}

// AppendTo adds the text of String.
func (d Decimal) AppendTo(text []byte) []byte {
	magnitude, scale := d.digits()
	if d.Units < 0 {
		text = append(text, '-')
	}
	first := len(text)
	for digits := 0; magnitude != (Uint128{}) || digits <= scale; digits++ { // from the last digit
		if digits == scale && scale > 0 {
			text = append(text, '.')
		}
		var digit byte
		magnitude, digit = magnitude.dropDigit()
		text = append(text, '0'+digit)
	}
	slices.Reverse(text[first:])
	return text
}

// digits returns d without its sign, as magnitude × 10^-scale.
func (d Decimal) digits() (magnitude Uint128, scale int) {
	if d.IsWide() {
		return d.shortest()
	}
	return Uint128{Low: d.unsignedUnits()}, int(d.Plain().Scale)
}

func (d Decimal) unsignedUnits() uint64 {
	if d.Units < 0 {
		return -uint64(d.Units)
	}
	return uint64(d.Units)
}

// Rat returns the number as a fraction, for exact arithmetic.
func (d Decimal) Rat() *big.Rat {
	magnitude, scale := d.digits()
	r := new(big.Rat).SetFrac(magnitude.big(), new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil))
	if d.Units < 0 {
		r.Neg(r)
	}
	return r
}

// Float returns d roughly.
func (d Decimal) Float() float64 { return float64(d.Units) / math.Pow10(int(d.Scale)) }

// Cmp returns -1, 0 or 1 if d is less than, equal to or greater than other.
func (d Decimal) Cmp(other Decimal) int { return d.Rat().Cmp(other.Rat()) }

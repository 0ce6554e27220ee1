// Package decimal reads and prints exact numbers. Every order and every published event passes through it, so parsing
// allocates nothing.
package decimal

import (
	"math"
	"math/big"
	"slices"
)

// Decimal is the exact number Units × 10^-Scale. It converts to and from countinghouse.Decimal.
type Decimal struct {
	Units int64
	Scale uint8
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

// String returns the number with Scale digits after the point.
func (d Decimal) String() string {
	var room [32]byte
	return string(d.AppendTo(room[:0]))
}

// AppendTo adds the text of String.
func (d Decimal) AppendTo(text []byte) []byte {
	magnitude, scale := uint64(d.Units), int(d.Plain().Scale)
	if d.Units < 0 {
		magnitude, text = -magnitude, append(text, '-')
	}
	first := len(text)
	for digits := 0; magnitude > 0 || digits <= scale; digits++ { // from the last digit
		if digits == scale && scale > 0 {
			text = append(text, '.')
		}
		text = append(text, '0'+byte(magnitude%10))
		magnitude /= 10
	}
	slices.Reverse(text[first:])
	return text
}

// Rat returns the number as a fraction, for exact arithmetic.
func (d Decimal) Rat() *big.Rat {
	return new(big.Rat).SetFrac(big.NewInt(d.Units), new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(d.Scale)), nil))
}

// Float returns d roughly.
func (d Decimal) Float() float64 { return float64(d.Units) / math.Pow10(int(d.Scale)) }

// Cmp returns -1, 0 or 1 if d is less than, equal to or greater than other.
func (d Decimal) Cmp(other Decimal) int { return d.Rat().Cmp(other.Rat()) }

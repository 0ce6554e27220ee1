package record

import (
	"math/bits"

	"github.com/countinghouse/countinghouse/record/decimal"
)

const (
	// NumberDigitsMax is the most digits of a Number.
	NumberDigitsMax = 18
	// NumberDecimalsMax is the most decimals among them.
	NumberDecimalsMax = 12

	numberUnitsMax = 999_999_999_999_999_999
)

// Number is a price or a quantity that depends on no listing: Units × 10^-Decimals. Its decimals have no trailing zeros, so equal
// numbers have equal bytes; but see TradeNumbers.Unit. The zero value was not stated, which is not the same as 0.
type Number struct {
	Units    int64
	Decimals uint8
	IsStated bool
}

// MakeNumber drops the trailing zeros of units × 10^-decimals, and reports whether the rest is within the bounds.
func MakeNumber(units int64, decimals uint8) (n Number, fits bool) {
	for ; decimals > 0 && units%10 == 0; decimals-- {
		units /= 10
	}
	hasFewDigits := -numberUnitsMax <= units && units <= numberUnitsMax
	return Number{units, decimals, true}, hasFewDigits && decimals <= NumberDecimalsMax
}

var powersOfTen = [NumberDecimalsMax + 1]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12}

// Lots returns a quantity in lots. isWhole is false if either number was not stated, or the result is no whole number of up to 18 digits.
func (n Number) Lots(lot Number) (lots int64, isWhole bool) {
	areKnown := n.IsStated && n.Units >= 0 && lot.Units > 0 && lot.Decimals <= NumberDecimalsMax
	if !areKnown || n.Decimals > lot.Decimals { // no multiple has more decimals than the lot
		return 0, false
	}
	high, low := bits.Mul64(uint64(n.Units), powersOfTen[lot.Decimals-n.Decimals])
	if high >= uint64(lot.Units) {
		return 0, false
	}
	whole, rest := bits.Div64(high, low, uint64(lot.Units))
	if rest != 0 || whole > numberUnitsMax {
		return 0, false
	}
	return int64(whole), true
}

// String returns the digits, or "" if the number was not stated.
func (n Number) String() string {
	if !n.IsStated {
		return ""
	}
	return decimal.Decimal{Units: n.Units, Scale: n.Decimals}.String()
}

// storedScale is the decimals of a Number plus one, or 0 if it was not stated. It takes four bits.
type storedScale uint8

func (n Number) stored() (int64, storedScale) {
	if !n.IsStated {
		return 0, 0
	}
	return n.Units, storedScale(n.Decimals + 1)
}

func (s storedScale) of(units int64) Number {
	if s == 0 {
		return Number{}
	}
	return Number{units, uint8(s - 1), true}
}

// storedLot has the units of a lot, which has up to 8 digits, above the four bits of its storedScale.
type storedLot uint32

func storeLot(lot Number) storedLot {
	units, scale := lot.stored()
	return storedLot(units)<<4 | storedLot(scale)
}

func (l storedLot) number() Number { return storedScale(l & 0xf).of(int64(l >> 4)) }

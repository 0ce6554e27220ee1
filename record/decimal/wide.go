package decimal

import (
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"strings"
)

// The most digits of an amount before and after the point, not counting zeros at either end.
const (
	WholeDigitsMax = 20
	DecimalsMax    = 18
)

// restDecimals is how many more decimals a Decimal's Rest has than its Units.
const restDecimals = 18

// Uint128 is High × 2^64 + Low.
type Uint128 struct{ High, Low uint64 }

// IsWide reports whether Units and Scale have only the leading digits of d.
func (d Decimal) IsWide() bool { return d.Rest.High|d.Rest.Low != 0 }

// ParseAmount is Parse for an amount of an asset, which may be wide.
func ParseAmount(text string) (Decimal, error) {
	if d, isUsual := parseUsual(text); isUsual {
		return d, nil
	}
	digits, err := Split(text)
	if err != nil {
		return Decimal{}, err
	}
	if d, fits := digits.Decimal(); fits {
		return d, nil
	}
	digits.Whole, digits.Fraction = strings.TrimLeft(digits.Whole, "0"), strings.TrimRight(digits.Fraction, "0")
	if len(digits.Whole) > WholeDigitsMax || len(digits.Fraction) > DecimalsMax {
		return Decimal{}, fmt.Errorf("%.60q: use at most %d digits before the point and %d after", text, WholeDigitsMax, DecimalsMax)
	}
	return digits.wide(), nil
}

// wide puts as many decimals into Units as fit there.
func (d Digits) wide() Decimal {
	all := d.magnitude()
	units, scale := all, len(d.Fraction)
	for ; scale > 0 && !units.fitsInt64(); scale-- {
		units, _ = units.dropDigit()
	}
	if !units.fitsInt64() {
		units = Uint128{Low: math.MaxInt64}
	}
	rest := all.shift(scale + restDecimals - len(d.Fraction)).minus(units.shift(restDecimals))
	wide := Decimal{Units: int64(units.Low), Scale: uint8(scale), Rest: rest}
	if d.Negative {
		wide.Units = -wide.Units
	}
	return wide
}

// Amount returns the shortest form of d as (high × 2^64 + low) × 10^-decimals, like record.SplitUnits. It reports whether that is
// within WholeDigitsMax and DecimalsMax.
func (d Decimal) Amount() (low, high int64, decimals uint8, fits bool) {
	magnitude, scale := d.shortest()
	if scale > DecimalsMax || !magnitude.isBelow(Uint128{Low: 1}.shift(WholeDigitsMax+scale)) {
		return 0, 0, 0, false
	}
	low, high = magnitude.signed(d.Units < 0)
	return low, high, uint8(scale), true
}

// shortest returns all digits of d, without its sign and without zeros at the end of its decimals.
func (d Decimal) shortest() (magnitude Uint128, scale int) {
	magnitude, scale = Uint128{Low: d.unsignedUnits()}.shift(restDecimals).plus(d.Rest), int(d.Plain().Scale)+restDecimals
	for ; scale > 0; scale-- {
		shorter, digit := magnitude.dropDigit()
		if digit != 0 {
			break
		}
		magnitude = shorter
	}
	return magnitude, scale
}

// magnitude returns the number without its sign and point. It takes up to 38 significant digits.
func (d Digits) magnitude() (u Uint128) {
	for _, part := range [...]string{d.Whole, d.Fraction} {
		for i := range len(part) {
			u = u.addDigit(part[i] - '0')
		}
	}
	return u
}

func (u Uint128) addDigit(digit byte) Uint128 {
	over, tens := bits.Mul64(u.Low, 10)
	low, carry := bits.Add64(tens, uint64(digit), 0)
	return Uint128{10*u.High + over + carry, low}
}

func (u Uint128) dropDigit() (_ Uint128, digit byte) {
	if u.High == 0 { // a short division is faster
		return Uint128{Low: u.Low / 10}, byte(u.Low % 10)
	}
	low, last := bits.Div64(u.High%10, u.Low, 10)
	return Uint128{u.High / 10, low}, byte(last)
}

// shift returns u × 10^zeros.
func (u Uint128) shift(zeros int) Uint128 {
	for range zeros {
		u = u.addDigit(0)
	}
	return u
}

func (u Uint128) plus(other Uint128) Uint128 {
	low, carry := bits.Add64(u.Low, other.Low, 0)
	return Uint128{u.High + other.High + carry, low}
}

func (u Uint128) minus(other Uint128) Uint128 {
	low, borrow := bits.Sub64(u.Low, other.Low, 0)
	return Uint128{u.High - other.High - borrow, low}
}

func (u Uint128) isBelow(other Uint128) bool {
	if u.High != other.High {
		return u.High < other.High
	}
	return u.Low < other.Low
}

func (u Uint128) fitsInt64() bool { return u.High == 0 && u.Low <= math.MaxInt64 }

// signed returns u or -u as high × 2^64 + low.
func (u Uint128) signed(isNegative bool) (low, high int64) {
	if isNegative {
		u = Uint128{}.minus(u)
	}
	if u.Low > math.MaxInt64 { // low counts as negative
		u.High++
	}
	return int64(u.Low), int64(u.High)
}

func (u Uint128) big() *big.Int {
	n := new(big.Int).SetUint64(u.High)
	return n.Add(n.Lsh(n, 64), new(big.Int).SetUint64(u.Low))
}

package order

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"

	"github.com/countinghouse/countinghouse/record/decimal"
)

// ErrDecimal means that a text is not a plain decimal number such as "3921.4".
var ErrDecimal = errors.New("not a decimal number")

// parseDecimal reads digits with at most one point and an optional minus sign, and drops the zeros that end the fraction. It
// refuses exponents, blanks, plus signs and grouping, so that a price file can be read in one way only.
func parseDecimal(s string) (decimal.Decimal, error) {
	digits, err := decimal.Split(s)
	if err != nil {
		return decimal.Decimal{}, fmt.Errorf("%.60q: %w; write it like \"12.5\"", s, ErrDecimal)
	}
	digits.Fraction = strings.TrimRight(digits.Fraction, "0")
	if len(digits.Whole)+len(digits.Fraction) > decimal.DigitsMax {
		return decimal.Decimal{}, fmt.Errorf("%.60q: %w of at most %d digits", s, ErrDecimal, decimal.DigitsMax)
	}
	units, _ := digits.Units() // so few digits have no high part
	return decimal.Decimal{Units: units, Scale: uint8(len(digits.Fraction))}, nil
}

// scaled returns d × 10^decimals when that is a whole number that fits an int64.
func scaled(d decimal.Decimal, decimals int) (int64, bool) {
	if int(d.Scale) > decimals {
		return 0, false
	}
	coef := d.Units
	for range decimals - int(d.Scale) {
		if coef > maxAmount/10 || coef < -maxAmount/10 {
			return 0, false
		}
		coef *= 10
	}
	return coef, true
}

// wholeNumber returns r when it is a whole number that fits an int64.
func wholeNumber(r *big.Rat) (int64, bool) {
	if !r.IsInt() || !r.Num().IsInt64() {
		return 0, false
	}
	return r.Num().Int64(), true
}

// formatScaled writes v × 10^-decimals with all its decimals.
func formatScaled(v int64, decimals int) string {
	return decimal.Decimal{Units: v, Scale: uint8(decimals)}.String()
}

// ParseTick reads a tick such as "0.2". The returned terms can only parse and format prices.
func ParseTick(tick string) (Instrument, error) {
	d, err := parseDecimal(tick)
	if err != nil {
		return Instrument{}, err
	}
	_, fraction, _ := strings.Cut(tick, ".")
	units, ok := scaled(d, len(fraction))
	if !ok || units < 1 || units > math.MaxUint32 || len(fraction) > maxDecimals {
		return Instrument{}, fmt.Errorf("%.60q: %w that can be a tick", tick, ErrDecimal)
	}
	return Instrument{TickSize: uint32(units), Decimals: uint8(len(fraction))}, nil
}

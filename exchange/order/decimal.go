package order

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// ErrDecimal means that a text is not a plain decimal number such as "3921.4".
var ErrDecimal = errors.New("not a decimal number")

// maxDecimalDigits bounds a decimal's digits, so that its coefficient fits into an
// int64.
const maxDecimalDigits = 18

// decimal is coef × 10^-scale, without trailing zeros after the point.
type decimal struct {
	coef  int64
	scale int
}

// parseDecimal reads digits with at most one point and an optional minus sign. It
// refuses exponents, blanks, plus signs and grouping, so that a price file can be read
// in one way only.
func parseDecimal(s string) (decimal, error) {
	body, negative := strings.CutPrefix(s, "-")
	whole, fraction, pointed := strings.Cut(body, ".")
	if whole == "" || pointed && fraction == "" {
		return decimal{}, fmt.Errorf("%.60q: %w; write it like \"12.5\"", s, ErrDecimal)
	}
	fraction = strings.TrimRight(fraction, "0")
	digits := whole + fraction
	if len(digits) > maxDecimalDigits {
		return decimal{}, fmt.Errorf("%.60q: %w of at most %d digits", s, ErrDecimal, maxDecimalDigits)
	}
	for _, c := range []byte(body) {
		if c != '.' && (c < '0' || c > '9') {
			return decimal{}, fmt.Errorf("%.60q: %w; write it like \"12.5\"", s, ErrDecimal)
		}
	}
	if strings.Contains(fraction, ".") {
		return decimal{}, fmt.Errorf("%.60q: %w; write it like \"12.5\"", s, ErrDecimal)
	}
	coef, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return decimal{}, fmt.Errorf("%.60q: %w", s, ErrDecimal)
	}
	if negative {
		coef = -coef
	}
	return decimal{coef: coef, scale: len(fraction)}, nil
}

// rat returns the decimal as an exact fraction.
func (d decimal) rat() *big.Rat {
	den := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(d.scale)), nil)
	return new(big.Rat).SetFrac(big.NewInt(d.coef), den)
}

// scaled returns d × 10^decimals when that is a whole number that fits an int64.
func (d decimal) scaled(decimals int) (int64, bool) {
	if d.scale > decimals {
		return 0, false
	}
	coef := d.coef
	for range decimals - d.scale {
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
	var number, room [24]byte // on the stack: the text is the only allocation
	text, magnitude := room[:0], uint64(v)
	if v < 0 {
		text, magnitude = append(text, '-'), -magnitude
	}
	digits := strconv.AppendUint(number[:0], magnitude, 10)
	point := len(digits) - decimals
	if point > 0 {
		text = append(text, digits[:point]...)
	} else {
		text = append(text, '0')
	}
	if decimals > 0 {
		text = append(text, '.')
	}
	for ; point < 0; point++ {
		text = append(text, '0')
	}
	return string(append(text, digits[point:]...))
}

// ParseTick reads a tick such as "0.2". The returned terms can only parse and format prices.
func ParseTick(tick string) (Instrument, error) {
	d, err := parseDecimal(tick)
	if err != nil {
		return Instrument{}, err
	}
	_, fraction, _ := strings.Cut(tick, ".")
	units, ok := d.scaled(len(fraction))
	if !ok || units < 1 || units > math.MaxUint32 || len(fraction) > maxDecimals {
		return Instrument{}, fmt.Errorf("%.60q: %w that can be a tick", tick, ErrDecimal)
	}
	return Instrument{TickSize: uint32(units), Decimals: uint8(len(fraction))}, nil
}

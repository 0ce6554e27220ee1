package decimal

import (
	"cmp"
	"fmt"
	"strings"
)

// Digits are the parts of a number's text.
type Digits struct {
	Negative        bool
	Whole, Fraction string
}

// Split takes digits with an optional minus sign and point.
func Split(text string) (Digits, error) {
	unsigned, negative := strings.CutPrefix(text, "-")
	whole, rest := cutDigits(unsigned)
	fraction := ""
	if len(rest) > 1 && rest[0] == '.' {
		fraction, rest = cutDigits(rest[1:])
	}
	if whole == "" || rest != "" {
		return Digits{}, fmt.Errorf("%.40q is not a decimal number; write it like \"12.5\"", strings.Clone(text))
	}
	return Digits{negative, whole, fraction}, nil
}

func cutDigits(s string) (digits, rest string) {
	i := 0
	for i < len(s) && '0' <= s[i] && s[i] <= '9' {
		i++
	}
	return s[:i], s[i:]
}

// Parse reads a number. It never rounds.
func Parse(text string) (Decimal, error) {
	if d, isUsual := parseUsual(text); isUsual {
		return d, nil
	}
	digits, err := Split(text)
	if err != nil {
		return Decimal{}, err
	}
	d, fits := digits.Decimal()
	if !fits {
		return Decimal{}, fmt.Errorf("%.40q has more than %d digits", text, DigitsMax)
	}
	return d, nil
}

// parseUsual reads, in one pass, a number that has no sign and is too short to overflow.
func parseUsual(text string) (d Decimal, isUsual bool) {
	if text == "" || len(text) > DigitsMax {
		return d, false
	}
	for i := range len(text) {
		digit, decimals := text[i]-'0', len(text)-1-i
		isInner := i > 0 && decimals > 0
		switch {
		case digit <= 9:
			d.Units = 10*d.Units + int64(digit)
		case text[i] == '.' && isInner && d.Scale == 0:
			d.Scale = uint8(decimals)
		default:
			return d, false
		}
	}
	return cmp.Or(d, statedZero), true
}

// Decimal returns the number, if it fits. It drops trailing zeros only if it must.
func (d Digits) Decimal() (Decimal, bool) {
	units, fits := d.narrowUnits()
	if !fits {
		d.Fraction = strings.TrimRight(d.Fraction, "0")
		units, fits = d.narrowUnits()
	}
	return cmp.Or(Decimal{Units: units, Scale: uint8(len(d.Fraction))}, statedZero), fits
}

func (d *Digits) narrowUnits() (units int64, fits bool) {
	isTooLong := len(d.Whole) > DigitsMax && len(strings.TrimLeft(d.Whole, "0")) > DigitsMax+1
	if len(d.Fraction) > DigitsMax || isTooLong {
		return 0, false
	}
	low, high := d.Units()
	return low, high == 0
}

// Units returns the number without its point as high × 2^64 + low, like record.SplitUnits. It takes up to 38 significant digits.
func (d Digits) Units() (low, high int64) { return d.magnitude().signed(d.Negative) }

package query

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record/decimal"
)

// PostgreSQL's numeric has any number of decimals, but each DECIMAL of DuckDB has a fixed number, and rounds to it. So
// each value gets the type that holds it.

const (
	digitsMax = 38 // of a DECIMAL
	// digitsMin makes DuckDB compute with 128 bits. A product of two narrower decimals overflows at 18 digits.
	digitsMin = 19
)

// number is a decimal without an exponent. No zero begins its whole part.
type number decimal.Digits

var numberPattern = regexp.MustCompile(`^\s*([+-]?)(?:(\d+)\.?(\d*)|\.(\d+))(?:[eE]([+-]?\d+))?\s*$`)

// parseNumber reads a text such as -1.5 or 1E-8.
func parseNumber(text string) (n number, ok bool) {
	m := numberPattern.FindStringSubmatch(text)
	if m == nil {
		return n, false
	}
	// The exponent stops at 511, where the number fits no type any more.
	exponent, _ := strconv.ParseInt(cmp.Or(m[5], "0"), 10, 10)
	mantissa := decimal.Digits{Negative: m[1] == "-", Whole: m[2], Fraction: m[3] + m[4]}
	digits, err := decimal.Split(string(mantissa.AppendShifted(nil, int(exponent))))
	if err != nil {
		return n, false
	}
	n = number(digits)
	n.Whole = strings.TrimLeft(n.Whole, "0")
	// Zeros at the end stay, unless they would take the room that a product needs.
	kept := min(len(n.Fraction), tables.PriceDecimals, digitsMax-len(n.Whole))
	n.Fraction = n.Fraction[:max(kept, n.decimals())]
	return n, true
}

// decimals returns how many decimals the value needs.
func (n number) decimals() int { return len(strings.TrimRight(n.Fraction, "0")) }

func (n number) fits() bool { return len(n.Whole)+len(n.Fraction) <= digitsMax }

func (n number) String() string {
	return string((*decimal.Digits)(&n).AppendShifted(nil, 0))
}

// ofFloat returns 0.1 for the 55 decimals that the float 0.1 has, which drivers send if a program passes a float for a
// numeric. It returns all other numbers unchanged.
func (n number) ofFloat() number {
	const floatDigitsMax = 1100
	if len(n.Whole)+len(n.Fraction) > floatDigitsMax {
		return n
	}
	r, _ := new(big.Rat).SetString(n.String())
	if f, exact := r.Float64(); exact {
		n, _ = parseNumber(strconv.FormatFloat(f, 'e', -1, 64))
	}
	return n
}

// fitted is a number, or a list of numbers, with the type that holds it exactly.
type fitted struct {
	text, sqlType string
	whole         bool // no number has a fraction
}

// fit returns the type for a number or a list. The type is empty for a text that is neither, which DuckDB will refuse.
func fit(text string, list bool) (fitted, error) {
	texts := []string{text}
	if list {
		if text = strings.TrimSpace(text); len(text) < 2 || text[0] != '[' || text[len(text)-1] != ']' {
			return fitted{}, nil
		}
		texts = strings.FieldsFunc(text[1:len(text)-1], func(r rune) bool { return r == ',' })
	}
	f, digits, scale, finite := fitted{whole: true}, 0, 0, true
	for i, t := range texts {
		if list {
			if t = strings.Trim(t, ` "'`); strings.EqualFold(t, "null") {
				continue
			}
		}
		n, ok := parseNumber(t)
		if !ok {
			if special, err := strconv.ParseFloat(t, 64); err != nil || !math.IsNaN(special) && !math.IsInf(special, 0) {
				return fitted{}, nil
			}
			finite = false
			continue
		}
		if !n.fits() {
			n = n.ofFloat()
		}
		if digits, scale = max(digits, len(n.Whole)), max(scale, len(n.Fraction)); digits+scale > digitsMax {
			return f, newError(fmt.Sprintf("Out of Range Error: %.80s needs more than the %d digits of a decimal\nRound it, or send it as a float.", text, digitsMax))
		}
		texts[i], f.whole = n.String(), f.whole && n.decimals() == 0
	}
	f.text, f.sqlType = strings.Join(texts, ","), decimalType(digits+scale, scale)
	if !finite { // only a float holds NaN and Infinity
		f.sqlType, f.whole = "DOUBLE", false
	}
	if list {
		f.text, f.sqlType = "["+f.text+"]", f.sqlType+"[]"
	}
	return f, nil
}

func decimalType(digits, scale int) string {
	return fmt.Sprintf("DECIMAL(%d,%d)", max(digits, scale, digitsMin), scale)
}

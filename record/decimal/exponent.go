package decimal

import (
	"strconv"
	"strings"
)

// exponentMax is far beyond that of any number that can be stored.
const exponentMax = 100

// AppendExpanded adds a number with an exponent, such as 1.2E-7, as the digits that Split takes. It reports false for any other text.
func AppendExpanded(to []byte, text string) ([]byte, bool) {
	e := max(strings.IndexByte(text, 'e'), strings.IndexByte(text, 'E'))
	if e < 0 {
		return to, false
	}
	d, err := Split(text[:e])
	if err != nil {
		return to, false
	}
	exponent, err := strconv.Atoi(text[e+1:])
	if err != nil || exponent < -exponentMax || exponent > exponentMax {
		return to, false
	}
	return d.AppendShifted(to, exponent), true
}

// AppendShifted adds d × 10^exponent as the digits that Split takes. d.Whole may be empty.
func (d *Digits) AppendShifted(to []byte, exponent int) []byte {
	if d.Negative {
		to = append(to, '-')
	}
	point := len(d.Whole) + exponent // the place of the first decimal
	for i := min(point-1, 0); i < max(point, len(d.Whole)+len(d.Fraction)); i++ {
		if i == point {
			to = append(to, '.')
		}
		to = append(to, d.digitAt(i))
	}
	return to
}

// digitAt counts through the whole part and the fraction, which zeros surround.
func (d *Digits) digitAt(i int) byte {
	switch {
	case i < 0 || i >= len(d.Whole)+len(d.Fraction):
		return '0'
	case i < len(d.Whole):
		return d.Whole[i]
	}
	return d.Fraction[i-len(d.Whole)]
}

package table

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
)

const (
	// DecimalsMax is the most decimals that a price or a volume can have.
	DecimalsMax = 12
	amountMax   = 1 << 60
	exponentMax = 30
	// FloatDigits is how many digits survive a float64, and shownDigits how many a spreadsheet shows of a long number.
	FloatDigits = 15
	shownDigits = 6
)

// ErrNumber means that a cell is not a valid number.
var ErrNumber = errors.New("not a number in range")

// ErrMark means that nothing shows the decimal mark of a number like 1,234.
var ErrMark = errors.New("may have decimals or thousands")

// Number is an exact decimal: digits × 10^exponent.
type Number struct {
	Negative bool
	digits   string // without zeros at either end
	exponent int
}

// Parse reads a number with a decimal point, such as 236.47 or 7.3e-05.
func Parse(s string) (Number, bool) { return parse(s, '.') }

// grouped matches digits with marks between the thousands, also as in India.
var grouped = regexp.MustCompile(`^[1-9]\d{0,2}([.,'’ \x{a0}\x{202f}]\d{3})+$|^[1-9]\d?(,\d\d)+,\d{3}$`)

func allDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return true
}

// parse reads a number whose decimal mark is mark.
func parse(s string, mark byte) (n Number, ok bool) {
	if s, n.Negative = strings.CutPrefix(s, "-"); !n.Negative {
		s = strings.TrimPrefix(s, "+")
	}
	if e := max(strings.IndexByte(s, 'e'), strings.IndexByte(s, 'E')); e >= 0 {
		exponent, err := strconv.Atoi(s[e+1:])
		if err != nil || exponent < -exponentMax || exponent > exponentMax {
			return Number{}, false
		}
		s, n.exponent = s[:e], exponent
	}
	whole, fraction := s, ""
	if i := strings.IndexByte(s, mark); mark != 0 && i >= 0 {
		whole, fraction = s[:i], s[i+1:]
	}
	if !allDigits(whole) && grouped.MatchString(whole) {
		whole = Key(whole)
	}
	n.digits, n.exponent = whole+fraction, n.exponent-len(fraction)
	if n.digits == "" || !allDigits(n.digits) {
		return Number{}, false
	}
	return n.trimmed(), true
}

func (n Number) trimmed() Number {
	kept := strings.TrimRight(n.digits, "0")
	if kept == "" {
		return Number{}
	}
	return Number{n.Negative, strings.TrimLeft(kept, "0"), n.exponent + len(n.digits) - len(kept)}
}

// markOf returns the decimal mark that a number implies. It returns 0 for 1234, and also for 1,234 and 1.234.
func markOf(s string) byte {
	s = strings.TrimLeft(s, "+-")
	last := max(strings.LastIndexByte(s, '.'), strings.LastIndexByte(s, ','))
	switch {
	case last < 0:
		return 0
	case strings.IndexByte(s, s[last]) < last: // it separates thousands
		return '.' + ',' - s[last]
	case len(s)-last == 4 && last > 0 && last <= 3 && s[0] != '0' && allDigits(s[last+1:]):
		return 0
	}
	return s[last]
}

// findMark looks for the decimal mark in one of the first rows, unless it is known.
func (t *Reader) findMark(row []string) {
	for _, i := range t.at {
		if t.mark != 0 || i < 0 || i >= len(row) {
			continue
		}
		cell := strings.TrimSpace(row[i])
		if _, ok := parse(cell, markOf(cell)); ok {
			t.mark = markOf(cell)
		}
	}
}

// String writes n with only digits, a point and a minus sign.
func (n Number) String() string {
	s := n.digits + strings.Repeat("0", max(n.exponent, 0))
	s = strings.Repeat("0", max(n.Decimals()+1-len(s), 0)) + s
	if point := len(s) - n.Decimals(); point < len(s) {
		s = s[:point] + "." + s[point:]
	}
	if n.Negative {
		return "-" + s
	}
	return s
}

// Shifted returns n × 10^places.
func (n Number) Shifted(places int) Number {
	n.exponent += places
	return n.trimmed()
}

// Decimals returns the number of digits after the point, without zeros at the end.
func (n Number) Decimals() int { return max(-n.exponent, 0) }

// Magnitude returns the number of digits before the point.
func (n Number) Magnitude() int { return max(len(n.digits)+n.exponent, 0) }

// scaled returns |n| × 10^decimals, rounded half up, and whether that is at most limit.
func (n Number) scaled(decimals int, limit uint64) (v uint64, ok bool) {
	length := len(n.digits) + n.exponent + decimals
	for i := range length {
		var digit uint64
		if i < len(n.digits) {
			digit = uint64(n.digits[i] - '0')
		}
		if v > (limit-digit)/10 {
			return 0, false
		}
		v = v*10 + digit
	}
	if length >= 0 && length < len(n.digits) && n.digits[length] >= '5' {
		return v + 1, v < limit
	}
	return v, true
}

// Round returns n as a multiple of 10^-decimals, and whether that is 0 to 2^60.
func (n Number) Round(decimals int) (int64, bool) {
	v, ok := n.scaled(decimals, amountMax)
	return int64(v), ok && !n.Negative
}

// Units returns n without its point, and whether that has at most 18 digits.
func (n Number) Units() (int64, bool) {
	v, ok := n.scaled(n.Decimals(), 1e18-1)
	if n.Negative {
		return -int64(v), ok
	}
	return int64(v), ok
}

// Number reads a cell exactly.
func (t *Reader) Number(column int) Number { return t.NumberOf(column, t.Text(column)) }

// NumberOf is Number for a part of the cell, such as the 1.5 of $1.5.
func (t *Reader) NumberOf(column int, s string) Number {
	own := markOf(s)
	// Files with a point between thousands have semicolons, or currency signs. The numbers of JSON and Parquet never have one.
	hasBarePoint := strings.Contains(s, ".") && s == t.Text(column) && t.separator != ';'
	mayDecide := t.mark == 0 || t.separator == 0
	if own == 0 && hasBarePoint && mayDecide {
		own = '.'
	}
	t.mark = cmp.Or(t.mark, own)
	n, ok := parse(s, t.mark)
	switch {
	case s == "":
		t.Fail(column, "the cell is empty")
	case own != 0 && own != t.mark:
		t.Fail(column, "%.40q: %w: the decimal mark of this file is %q", s, ErrNumber, t.mark)
	case !ok:
		t.Fail(column, "%.40q: %w: write it like 1234.5", s, ErrNumber)
	case t.mark == 0 && strings.ContainsAny(s, ".,"):
		t.Fail(column, "%q %w: save the file with commas between columns, decimal points, and no marks between thousands", s, ErrMark)
	case n.exponent > 0 && n.Magnitude() >= 12 && strings.Contains(s, "E+") && (len(n.digits) <= shownDigits || n.Magnitude() > FloatDigits):
		t.Fail(column, "a spreadsheet has rounded %.40q: use the original file, or import this column as text", s)
	}
	return n
}

// WithoutNoise returns the decimal that a printed binary fraction stands for.
func (n Number) WithoutNoise() Number {
	if n.Decimals() > DecimalsMax && len(n.digits) > DecimalsMax {
		// A float32 that was printed as a float64, such as 236.47000122070312.
		if f, err := strconv.ParseFloat(n.digits+"e"+strconv.Itoa(n.exponent), 64); err == nil && float64(float32(f)) == f {
			if short, ok := Parse(strconv.FormatFloat(f, 'f', -1, 32)); ok && short.Decimals() <= DecimalsMax {
				short.Negative = n.Negative
				return short
			}
		}
		// A difference has the noise of its larger operands: 1000.3-1000.1 is 0.1999999999999318.
		if near := n.Rounded(11); near.Decimals() <= 8 {
			return near
		}
	}
	if noise := len(n.digits) - FloatDigits; noise > 0 && n.Decimals() > 9 { // such as 236.61000000000001
		return n.Rounded(n.Decimals() - noise)
	}
	return n
}

// Rounded returns n with at most so many decimals, or unchanged if that takes more than 64 bits.
func (n Number) Rounded(decimals int) Number {
	v, ok := n.scaled(decimals, math.MaxUint64)
	if !ok {
		return n
	}
	return Number{n.Negative, strconv.FormatUint(v, 10), -decimals}.trimmed()
}

// Amount reads a price or a volume, without the noise of a printed binary fraction.
func (t *Reader) Amount(column int) Number {
	n := t.Number(column).WithoutNoise()
	if n.Decimals() > DecimalsMax {
		t.Fail(column, "%.40q has more than %d decimals: round the column", t.Text(column), DecimalsMax)
	}
	return n
}

// Fixed reads an Amount as a multiple of 10^-decimals, from 0 to 2^60.
func (t *Reader) Fixed(column, decimals int) int64 {
	n := t.Amount(column)
	v, ok := n.Round(decimals)
	switch {
	case !ok:
		t.Fail(column, "%.40q: %w: it is negative, or too large for %d decimals", t.Text(column), ErrNumber, max(decimals, 0))
	case n.digits != "" && n.exponent+decimals < 0:
		t.Fail(column, "%.40q: %w: more than %d decimals", t.Text(column), ErrNumber, decimals)
	}
	return v
}

// ID reads a whole number of 64 bits.
func (t *Reader) ID(column int) uint64 {
	n := t.Number(column)
	v, ok := n.scaled(0, math.MaxUint64)
	if !ok || n.Negative || n.Decimals() > 0 {
		t.Fail(column, "%.40q: %w: expected a whole number", t.Text(column), ErrNumber)
	}
	return v
}

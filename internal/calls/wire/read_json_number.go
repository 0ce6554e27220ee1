package wire

import (
	"bytes"
	"math"
	"math/bits"
	"strconv"
)

// Bool reads true or false.
func (r *JSONReader) Bool() bool {
	text, inQuotes := r.scalar()
	isTrue, isFalse := string(text) == "true", string(text) == "false"
	isBool := isTrue || isFalse
	if inQuotes || !isBool {
		r.invalid("bool")
	}
	return isTrue
}

// Uint64 reads a whole number, with or without quotes.
func (r *JSONReader) Uint64() uint64 { return r.integer("uint64", 0, math.MaxUint64) }

// Int64 is Uint64 with a sign.
func (r *JSONReader) Int64() int64 { return int64(r.integer("int64", -math.MinInt64, math.MaxInt64)) }

// Enum reads a value's name, or any number without quotes. All names begin with prefix.
func (r *JSONReader) Enum(values map[string]int32, prefix string) int32 {
	if r.peek() != '"' {
		return int32(r.integer("enum", -math.MinInt32, math.MaxInt32))
	}
	name, _ := r.quoted() // it has noted its error
	v, known := values[string(name)]
	if !known {
		return r.shortEnum(name, values, prefix)
	}
	return v
}

// scalar takes a string or a word.
func (r *JSONReader) scalar() (text []byte, inQuotes bool) {
	if r.peek() != '"' {
		return r.word(), false
	}
	return r.quoted()
}

// integer reads a number from -below to above, and returns it in two's complement.
func (r *JSONReader) integer(kind string, below, above uint64) uint64 {
	var n number
	if !n.parse(r.scalar()) {
		r.invalid(kind)
		return 0
	}
	magnitude, isWhole := n.magnitude()
	value, limit := magnitude, above
	if n.negative {
		value, limit = -magnitude, below
	}
	if !isWhole || magnitude > limit {
		r.invalid(kind)
	}
	return value
}

// number has the parts of a number in JSON.
type number struct {
	negative bool
	whole    []byte // empty for 0
	fraction []byte // without trailing zeros
	exponent []byte // with its sign
}

func (n *number) parse(text []byte, inQuotes bool) bool {
	text, n.negative = cutEither(text, '-', '-')
	text, isZero := cutEither(text, '0', '0')
	if !isZero {
		n.whole, text = cutDigits(text)
		if len(n.whole) == 0 {
			return false
		}
	}
	text, hasPoint := cutEither(text, '.', '.')
	if hasPoint {
		n.fraction, text = cutDigits(text)
		if len(n.fraction) == 0 {
			return false
		}
		n.fraction = bytes.TrimRight(n.fraction, "0")
	}
	text, hasExponent := cutEither(text, 'e', 'E')
	if hasExponent {
		n.exponent = text
		text, _ = cutEither(text, '+', '-')
		if len(text) == 0 {
			return !inQuotes && len(n.exponent) == 0 // protojson takes 1e for 1
		}
		_, text = cutDigits(text)
	}
	return len(text) == 0
}

// magnitude returns the number without its sign, if it is whole and fits.
func (n *number) magnitude() (v uint64, ok bool) {
	const digitsMax = 20
	if len(n.whole)+len(n.fraction) == 0 {
		return 0, true
	}
	point := int64(len(n.whole)) // the digits before it, once the exponent is applied
	if len(n.exponent) > 0 {
		exponent, err := strconv.ParseInt(string(n.exponent), 10, 32)
		if err != nil {
			return 0, false
		}
		point += exponent
	}
	if point > digitsMax {
		return 0, false
	}
	for i := range max(int(point), len(n.whole)+len(n.fraction)) {
		digit := n.digit(i)
		if int64(i) >= point {
			if digit != 0 {
				return 0, false
			}
			continue
		}
		over, tens := bits.Mul64(v, 10)
		v = tens + digit
		if over != 0 || v < tens {
			return 0, false
		}
	}
	return v, true
}

// digit counts through the whole part and the fraction, which zeros follow.
func (n *number) digit(i int) uint64 {
	switch {
	case i < len(n.whole):
		return uint64(n.whole[i] - '0')
	case i < len(n.whole)+len(n.fraction):
		return uint64(n.fraction[i-len(n.whole)] - '0')
	}
	return 0
}

func cutEither(text []byte, a, b byte) (rest []byte, found bool) {
	if len(text) == 0 {
		return text, false
	}
	if text[0] == a || text[0] == b {
		return text[1:], true
	}
	return text, false
}

func cutDigits(text []byte) (digits, rest []byte) {
	for i, c := range text {
		if c < '0' || c > '9' {
			return text[:i], text[i:]
		}
	}
	return text, nil
}

package wire

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// This file reads the values that programs write and protojson refuses.

// Decimal is Text that also takes a number without quotes, digit for digit.
func (r *JSONReader) Decimal(texts *Texts) string {
	if r.peek() == '"' {
		return r.Text(texts)
	}
	text := r.word()
	if !new(number).parse(text, true) {
		r.invalid("decimal")
	}
	return texts.String(text)
}

// Time reads Unix nanoseconds, or a time in RFC 3339.
func (r *JSONReader) Time() int64 {
	start := r.at
	text, inQuotes := r.scalar()
	var n number
	if n.parse(text, inQuotes) {
		if _, isWhole := n.magnitude(); isWhole {
			r.at = start
			return r.Int64()
		}
	}
	nanoseconds, ok := parseRFC3339(text)
	if !ok {
		r.fail(`invalid value for field %s: %s: give whole Unix nanoseconds, not seconds, or a time since 1971 with its zone, such as "2026-01-02T15:04:05.5Z"`, r.field, r.shown())
	}
	return nanoseconds
}

// parseRFC3339 returns a time in Unix nanoseconds, if that is exact and above 0. A space may stand for the T.
func parseRFC3339(text []byte) (nanoseconds int64, ok bool) {
	const dateBytes, secondsEnd, decimalsMax = len(time.DateOnly), len(time.DateTime), 9
	if len(text) <= secondsEnd {
		return 0, false
	}
	decimals, _ := cutDigits(text[secondsEnd+1:])
	if len(bytes.TrimRight(decimals, "0")) > decimalsMax {
		return 0, false
	}
	var buffer [48]byte
	upper := appendUpper(buffer[:0], text)
	if upper[dateBytes] == ' ' {
		upper[dateBytes] = 'T'
	}
	var t time.Time
	if err := t.UnmarshalText(upper); err != nil {
		return 0, false
	}
	return t.UnixNano(), t.After(time.Unix(0, 0)) && t.Before(time.Unix(0, math.MaxInt64))
}

// shortEnum finds a value by its name in any case, with or without the prefix of all names: "buy" is SIDE_BUY.
func (r *JSONReader) shortEnum(name []byte, values map[string]int32, prefix string) int32 {
	var buffer [64]byte
	prefixed := appendUpper(append(buffer[:0], prefix...), name)
	for _, candidate := range [...][]byte{prefixed, prefixed[len(prefix):]} {
		if v, known := values[string(candidate)]; known {
			return v
		}
	}
	names := strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(values)), ", "), prefix, "")
	r.fail("invalid value for enum field %s: %s: use one of %s", r.field, r.shown(), strings.ToLower(names))
	return 0
}

func appendUpper(to, text []byte) []byte {
	for _, c := range text {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		to = append(to, c)
	}
	return to
}

package wire

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// JSONText adds a string in quotes.
func JSONText(b []byte, text string) []byte {
	const escaped, letters = "\"\\\b\f\n\r\t", `"\bfnrt`
	b = append(b, '"')
	if isPlainASCII(text) {
		return append(append(b, text...), '"')
	}
	for _, c := range []byte(valid(text)) {
		if c >= ' ' && c != '"' && c != '\\' {
			b = append(b, c)
		} else if i := strings.IndexByte(escaped, c); i >= 0 {
			b = append(b, '\\', letters[i])
		} else {
			b = fmt.Appendf(b, `\u%04x`, c)
		}
	}
	return append(b, '"')
}

// JSONBytes adds bytes in base64.
func JSONBytes(b, v []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), v), '"')
}

// JSONInt adds a number in quotes, as one of 64 bits needs.
func JSONInt(b []byte, v int64) []byte { return append(strconv.AppendInt(append(b, '"'), v, 10), '"') }

// JSONUint is JSONInt without a sign.
func JSONUint(b []byte, v uint64) []byte {
	return append(strconv.AppendUint(append(b, '"'), v, 10), '"')
}

// JSONEnum adds a value's name, or its number if it has none.
func JSONEnum(b []byte, v int32, names map[int32]string) []byte {
	if name, has := names[v]; has {
		return append(append(append(b, '"'), name...), '"')
	}
	return strconv.AppendInt(b, int64(v), 10)
}

// JSONClose ends an object or an array in which a comma follows each member.
func JSONClose(b []byte, bracket byte) []byte {
	if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	return append(b, bracket)
}

// isPlainASCII reports whether a text needs neither escapes nor a check of its encoding.
func isPlainASCII(text string) bool {
	for i := range len(text) {
		if c := text[i]; c-' ' >= utf8.RuneSelf-' ' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

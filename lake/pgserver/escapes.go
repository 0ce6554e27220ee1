package pgserver

import (
	"regexp"
	"strconv"
	"strings"
)

// escape matches a byte in hexadecimal or octal, an escape that Go reads as PostgreSQL does, or an escaped character.
var escape = regexp.MustCompile(`(?s)\\x([[:xdigit:]]{1,2})|\\([0-7]{1,3})|(\\[bfnrt]|\\u[[:xdigit:]]{4}|\\U[[:xdigit:]]{8})|\\.|''`)

// unescape returns the value of what stands between the quotes of a text such as E'a\\b'.
func unescape(text string) string {
	return escape.ReplaceAllStringFunc(text, func(found string) string {
		m := escape.FindStringSubmatch(found)
		switch {
		case m[1] != "":
			return byteOf(m[1], 16)
		case m[2] != "":
			return byteOf(m[2], 8)
		case m[3] != "":
			if character, err := strconv.Unquote(`"` + found + `"`); err == nil {
				return character
			}
			return found
		}
		return found[1:]
	})
}

func byteOf(digits string, base int) string {
	n, _ := strconv.ParseUint(digits, base, 16) // the pattern has checked them
	return string([]byte{byte(n)})
}

// cutEscaped returns what stands between the quotes of a text with escapes.
func cutEscaped(literal string) (text string, isEscaped bool) {
	isEscaped = strings.HasPrefix(literal, "E'") || strings.HasPrefix(literal, "e'")
	if !isEscaped {
		return "", false
	}
	return strings.TrimSuffix(literal[len("E'"):], "'"), true
}

package output

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// isHidden reports whether a character shows nothing, or changes how its neighbours are shown. ASCII's controls do not
// count: no record's text has them, and our own lines and colours need them.
func isHidden(r rune) bool {
	return r >= utf8.RuneSelf && (!unicode.IsGraphic(r) || unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector))
}

// Visible writes direction overrides and other invisible characters as JSON does, like \u202e.
func Visible(s string) string {
	if !strings.ContainsFunc(s, isHidden) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if !isHidden(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// AllVisible is Visible for a row. It returns a copy.
func AllVisible(cells []string) []string {
	out := make([]string, len(cells))
	for i, c := range cells {
		out[i] = Visible(c)
	}
	return out
}

// Package bom removes the byte order mark that Windows programs put before a text in UTF-8.
package bom

import "golang.org/x/text/encoding/unicode"

// Strip returns the rest of text after its mark, or all of it. It copies nothing, and leaves invalid bytes for the caller to refuse.
func Strip(text []byte) []byte {
	_, markBytes, _ := unicode.UTF8BOM.NewDecoder().Transform(nil, text, true) // without room for output, it stops after the mark
	return text[markBytes:]
}

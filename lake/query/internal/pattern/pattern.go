// Package pattern writes times and numbers, and reads times, by the patterns of PostgreSQL's to_char and to_timestamp.
// It refuses by name each part of a pattern that PostgreSQL knows and it lacks.
package pattern

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// bytesMax bounds a pattern, and so the text of each row.
const bytesMax = 1 << 10

var errLong = fmt.Errorf("a pattern has at most %d bytes", bytesMax)

func lacking(keyword, use string) error {
	return fmt.Errorf("the pattern %s is not supported for %s", keyword, use)
}

// part is a keyword or one character of a pattern.
type part struct {
	keyword  string // in upper case; empty for a character
	text     string // as written
	isQuoted bool

	// The modifiers of a time's keyword:
	isBare  bool   // FM: without padding
	ordinal string // TH or th
}

// spellings returns keywords in upper and in lower case, and others as they are. Longer ones come first.
func spellings(keywords string, others ...string) []string {
	all := slices.Concat(strings.Fields(keywords), strings.Fields(strings.ToLower(keywords)), others)
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return all
}

// prefixIn returns the first of some texts with which s begins, or "".
func prefixIn(s string, texts ...string) string {
	for _, text := range texts {
		if strings.HasPrefix(s, text) {
			return text
		}
	}
	return ""
}

// split divides a pattern into its parts. keywordAt returns the keyword with which a text begins, and its length or 0.
func split(pattern string, keywordAt func(string) (part, int)) (parts []part, err error) {
	if len(pattern) > bytesMax {
		return nil, errLong
	}
	isQuoted := false
	for rest := pattern; rest != ""; {
		if !isQuoted {
			p, n := keywordAt(rest)
			if p.text != "" {
				parts = append(parts, p)
			}
			if n > 0 {
				rest = rest[n:]
				continue
			}
		}
		if rest[0] == '"' {
			isQuoted, rest = !isQuoted, rest[1:]
			continue
		}
		escapes := rest[0] == '\\' && len(rest) > 1 && (isQuoted || rest[1] == '"')
		if escapes {
			rest = rest[1:]
		}
		_, n := utf8.DecodeRuneInString(rest)
		parts, rest = append(parts, part{text: rest[:n], isQuoted: isQuoted}), rest[n:]
	}
	return parts, nil
}

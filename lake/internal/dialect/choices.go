package dialect

// Where several alternatives fit, PostgreSQL gives a group the longest one, and RE2 the first. So a replacement that has
// groups is also made with the alternatives reversed, and is refused if the two differ.

import (
	"regexp"
	"regexp/syntax"
	"slices"
)

const errChoice = RefusalError("several alternatives of a regular expression fit a text, so its groups are unclear\n" +
	`Write alternatives that exclude each other, or an optional part, as in \d+(?:\.\d+)?.`)

var groupReference = regexp.MustCompile(`\\[1-9]`)

// withChoicesReversed returns a pattern for RE2 that prefers other alternatives, or "" if the given one always prefers the longest.
func withChoicesReversed(pattern string) string {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || !reverseChoices(parsed) {
		return ""
	}
	return parsed.String()
}

func reverseChoices(r *syntax.Regexp) (isChanged bool) {
	if r.Op == syntax.OpAlternate && !isLongestFirst(r.Sub) {
		slices.Reverse(r.Sub)
		isChanged = true
	}
	for _, sub := range r.Sub {
		isSubChanged := reverseChoices(sub)
		isChanged = isChanged || isSubChanged
	}
	return isChanged
}

func isLongestFirst(alternatives []*syntax.Regexp) bool {
	bound := anyLength
	for _, r := range alternatives {
		least, most := lengths(r)
		if most > bound {
			return false
		}
		bound = least
	}
	return true
}

const anyLength = 1 << 30

// lengths returns bounds of the number of characters that a pattern matches.
func lengths(r *syntax.Regexp) (least, most int) {
	switch r.Op {
	case syntax.OpLiteral:
		return len(r.Rune), len(r.Rune)
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return 1, 1
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		return 0, anyLength
	case syntax.OpAlternate:
		least = anyLength
	}
	for _, sub := range r.Sub {
		low, high := lengths(sub)
		if r.Op == syntax.OpAlternate {
			least, most = min(least, low), max(most, high)
		} else {
			least, most = least+low, min(most+high, anyLength)
		}
	}
	return least, most
}

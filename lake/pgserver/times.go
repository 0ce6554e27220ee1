package pgserver

// Forms of times that PostgreSQL takes, and DuckDB refuses.

import (
	"regexp"
	"slices"

	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// wallClock is the macro that takes the time zone from a time, and leaves other values as they are.
const wallClock = catalogSchema + ".wall_clock"

// timeCastsMax bounds the casts that withWallClocks changes, because nested ones take quadratic time.
const timeCastsMax = 200

// withWallClocks lets a time with a zone be cast to the time of day in the session's zone.
func withWallClocks(tokens []sqltext.Token) []sqltext.Token {
	var out []sqltext.Token
	var opened []int
	casts := 0
	for i, t := range tokens {
		begin, last := i, len(opened)-1 // of the cast's operand
		switch {
		case t.Is("("):
			opened = append(opened, i)
		case t.Is(")") && last >= 0:
			opened = opened[:last]
		case casts == timeCastsMax || !beginsTimeOfDay(tokens[i+1:]):
		case t.Is("::") && i > 0 && !tokens[i-1].Is("zone"):
			begin = sqlshape.Operand(tokens[:i])
		case t.Is("as") && last >= 0 && opened[last] > 0 && slices.ContainsFunc([]string{"cast", "try_cast"}, tokens[opened[last]-1].Is):
			begin = opened[last] + 1
		}
		isUntyped := begin == i-1 && (tokens[begin].Kind == sqltext.String || tokens[begin].Kind == sqltext.Parameter)
		if begin == i || isUntyped {
			continue
		}
		if out == nil {
			out = slices.Clone(tokens)
		}
		out[begin].Space += " " + wallClock + "("
		out[i].Space = ")" + out[i].Space
		casts++
	}
	if out == nil {
		return tokens
	}
	return sqltext.Tokens(sqltext.Join(out))
}

// beginsTimeOfDay reports whether tokens begin with the type time, without a zone.
func beginsTimeOfDay(tokens []sqltext.Token) bool {
	return len(tokens) > 0 && tokens[0].Is("time") && (len(tokens) == 1 || !tokens[1].Is("with"))
}

// wallClockCast matches the name that DuckDB gives the column of such a cast.
var wallClockCast = regexp.MustCompile(`^CAST\(` + regexp.QuoteMeta(wallClock) + `\((.*)\) AS (\w+)\)$`)

// spacedOffset matches a time whose offset follows a space. DuckDB takes that for the name of a time zone.
var spacedOffset = regexp.MustCompile(`^('?\d{4}-\d\d?-\d\d?[ T]\d\d?:[\d:.]+) +((?:Z|[+-]\d\d(?::?\d\d)?)'?)$`)

// offsetAfterSpace translates such a literal, if it is known to be a time.
func (t *translator) offsetAfterSpace() bool {
	if !spacedOffset.MatchString(t.peek(0).Text) || !t.isTime() {
		return false
	}
	t.put(1, spacedOffset.ReplaceAllString(t.peek(0).Text, "$1$2"))
	t.out[len(t.out)-1].Kind = sqltext.String
	return true
}

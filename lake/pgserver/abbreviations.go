package pgserver

// To PostgreSQL, an abbreviation such as PST is a fixed distance from UTC. DuckDB takes it for a region.

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// abbreviation is a time zone in PostgreSQL's default set.
type abbreviation struct {
	minutes int // ahead of UTC
	// isNear means that DuckDB's region is one that a user may have in mind. Its BST is Dhaka, and its AST Alaska.
	isNear bool
}

var abbreviations = map[string]abbreviation{
	"BST": {60, false}, "AST": {-240, false}, "NST": {-210, false}, "ACT": {-300, false}, "ART": {-180, false},
	"CET": {60, true}, "MET": {60, true}, "EET": {120, true}, "WET": {0, true}, "IST": {120, true}, "CST": {-360, true}, "PST": {-480, true},
	"CEST": {120, false}, "EEST": {180, false}, "EDT": {-240, false}, "CDT": {-300, false}, "MDT": {-360, false}, "PDT": {-420, false},
}

var abbreviated = regexp.MustCompile(`^'(\d{4}-\d\d?-\d\d?[ T]\d\d?:[\d:.]+ *)?([A-Za-z]{3,4})'$`)

// zoneAbbreviation translates one in a literal that is known to be a time, or a time zone.
func (t *translator) zoneAbbreviation() bool {
	m := abbreviated.FindStringSubmatch(t.peek(0).Text)
	if m == nil {
		return false
	}
	a, isKnown := abbreviations[strings.ToUpper(m[2])]
	if !isKnown || a.isNear && t.settings.get(dialect) != postgresDialect {
		return false
	}
	sign, minutes := "+", a.minutes
	if minutes < 0 {
		sign, minutes = "-", -minutes
	}
	offset := fmt.Sprintf("%s%02d:%02d", sign, minutes/60, minutes%60)
	switch {
	case m[1] == "" && (t.back(1).Is("zone") && t.back(3).Is("at") || t.back(1).Is("(") && t.back(2).Is("timezone")):
		t.put(1, literal("GMT"+offset))
	case m[1] != "" && t.isTime():
		clock := strings.TrimSpace(m[1])
		if strings.Count(clock, ":") == 1 { // DuckDB reads an offset only after seconds
			clock += ":00"
		}
		t.put(1, literal(clock+offset))
	default:
		return false
	}
	t.out[len(t.out)-1].Kind = sqltext.String
	return true
}

// isTime reports whether the next token is cast to a time with a zone, or compared with the column time.
func (t *translator) isTime() bool {
	isZoned := func(at int) bool {
		return t.peek(at).Is("timestamptz") || t.peek(at).Is("timestamp") && t.peek(at+1).Is("with")
	}
	isCast := t.back(1).Is("timestamptz") || t.back(1).Is("zone") && t.back(3).Is("with") || (t.peek(1).Is("::") || t.peek(1).Is("as")) && isZoned(2)
	isCompared := t.back(2).Name() == "time" && (t.back(1).Kind == sqltext.Symbol && !t.back(1).Is(",") || t.back(1).Is("between"))
	isUpperEnd := t.back(1).Is("and") && t.back(3).Is("between") && t.back(4).Name() == "time"
	return isCast || isCompared || isUpperEnd
}

// back returns the token that was written n tokens ago.
func (t *translator) back(n int) sqltext.Token {
	if n > len(t.out) {
		return sqltext.Token{Kind: sqltext.Symbol}
	}
	return t.out[len(t.out)-n]
}

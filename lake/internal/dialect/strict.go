package dialect

import (
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// Strict prepares a statement for Rewrite, for a client that has declared that it writes PostgreSQL's SQL. Its numbers
// get PostgreSQL's types, so 7 / 2 is 3. And literals that Rewrite would refuse as ambiguous get PostgreSQL's meaning.
func Strict(tokens []sqltext.Token) ([]sqltext.Token, error) {
	s := newStatement(tokens)
	divides := s.hasWord(span{0, len(tokens) - 1}, "/")
	return s.apply(func(s *statement, i int) {
		s.resolve(i)
		if s.is(i, "/") {
			s.texts[i] = "//"
		}
		if !s.isCall(i) || s.is(i-1, "as") || s.is(i-1, ".") && !s.is(i-2, "pg_catalog") {
			return
		}
		if s.is(i, "percentile_cont") {
			s.floatPercentile(i)
		}
		if divides {
			s.keepFromIntegerDivision(i)
		}
	})
}

func (s *statement) resolve(i int) {
	if zone, isFound := s.zoneAt(i); isFound {
		if name, isPlain := s.plainText(zone); isPlain && abbreviations[strings.ToUpper(name)].region != "" {
			s.texts[zone.first] = quote(fixedZone(name))
		}
	}
	text, isPlain := PlainText(s.at(i))
	if !isPlain {
		return
	}
	if s.is(i-2, "similar") {
		s.texts[i] = quote(withEscapedSigns(text))
	}
	s.timeLiteral(i, func(text string) (string, error) { return withOffset(text), nil })
}

// keepFromIntegerDivision makes a decimal of a call's result, where PostgreSQL has no integer.
func (s *statement) keepFromIntegerDivision(call int) {
	inside, whole := s.inside(call+1), span{call, s.ends[call+1]}
	if s.is(call-1, ".") {
		whole.first -= 2
	}
	switch s.word(call) {
	case "sum":
		if s.is(inside.first, "distinct", "all") {
			inside.first++
		}
		s.wrap(inside, "summand")
	case "round", "trunc", "sign", "extract", "date_part":
		s.wrap(whole, "no_integer")
	}
}

// floatPercentile makes a float of the x in percentile_cont(q) WITHIN GROUP (ORDER BY x).
func (s *statement) floatPercentile(call int) {
	open := s.ends[call+1] + 3
	if !s.is(open-2, "within") || s.ends[open] == 0 {
		return
	}
	value := span{open + 3, s.ends[open] - 1}
	for value.len() > 1 && s.is(value.last, "asc", "desc", "nulls", "first", "last") {
		value.last--
	}
	s.wrap(value, "continuous")
}

package dialect

// DuckDB's average of intervals is off by up to a microsecond for each row. PostgreSQL divides their sum by their count.
// No rule knows a value's type, so this file adds both aggregates to each avg, and a macro chooses. The others leave the
// plan. It repeats arguments, so it runs before the rules.

import (
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

func withExactMeans(tokens []sqltext.Token, types []string) ([]sqltext.Token, error) {
	s, all := newStatement(tokens), span{0, len(tokens) - 1}
	s.types = types
	takesOneAggregate := s.hasWord(all, "pivot")
	if !s.hasWord(all, "avg") || takesOneAggregate || !s.has(all, s.mayMakeInterval) {
		return tokens, nil
	}
	text := s.withMeans(all, 0)
	return sqltext.Tokens(text), s.err
}

func (s *statement) mayMakeInterval(i int) bool {
	isDifference := s.is(i, "-") && s.endsValue(i-1)
	isNamed := s.is(i, "age") || strings.Contains(s.at(i).Name(), "interval")
	return isDifference || isNamed || strings.HasPrefix(s.typeOf(s.at(i)), "INTERVAL")
}

// meansDepthMax bounds averages within others.
const meansDepthMax = 4

func (s *statement) withMeans(p span, depth int) string {
	if depth > meansDepthMax {
		s.refuse(errIntricate)
	}
	var b strings.Builder
	for i := p.first; i <= p.last && s.err == nil; i++ {
		b.WriteString(s.at(i).Space)
		if !s.isMean(i) {
			b.WriteString(s.at(i).Text)
			continue
		}
		last := s.aggregateEnd(i)
		b.WriteString(s.mean(i, last, depth+1))
		i = last
	}
	return b.String()
}

func (s *statement) isMean(i int) bool {
	isCall := s.is(i, "avg") && s.isCall(i) && !s.is(i-1, ".", "as") && !s.isAliasList(i+1)
	return isCall && !s.hasWord(s.inside(i+1), "columns")
}

func (s *statement) mean(call, last, depth int) string {
	value, quantifier := s.split(s.inside(call+1), "order")[0], ""
	if s.is(value.first, "distinct", "all") {
		value.first, quantifier = value.first+1, s.word(value.first)+" "
	}
	x, rows := s.withMeans(value, depth), s.withMeans(span{s.ends[call+1] + 1, last}, depth)
	of := func(aggregate, argument string) string { return aggregate + "(" + quantifier + argument + ")" + rows }
	text := " " + wrapperPrefix + "mean(" + of("avg", x) + ", " + of("sum", wrapperPrefix+"packed("+x+")") + ", " + of("count", x) + ")"
	s.spend(len(text))
	return text
}

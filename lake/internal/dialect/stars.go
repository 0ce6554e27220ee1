package dialect

import (
	"slices"
	"strings"
)

const errStarOrder = RefusalError("* would put the columns of a NATURAL join, or of USING beside another kind of join, in another order than PostgreSQL\n" +
	"Name the columns, or write a.*, b.*.")

// star puts the columns of USING first, if the * at i selects all columns. DuckDB leaves them where the left table has them.
func (s *statement) star(i int) {
	isBare := s.is(i-1, "select", "distinct", "all", ",", ")") && s.is(i+1, ",", "from")
	if !isBare || !s.isIn(i, "select") || s.is(s.parents[i]-1, "exists") {
		return
	}
	var lists []string
	joins, isNatural := 0, false
	for j := i; j < len(s.tokens) && s.parents[j] >= s.parents[i] && s.isIn(j, "select", "from", "join", "on", "using") && s.err == nil; j++ {
		s.spend(1)
		switch {
		case s.is(j, "(", "[") && !s.holdsTables(j):
			j = max(j, s.ends[j])
		case s.is(j, "asof", "semi", "anti", "positional"): // only DuckDB has them
			return
		case s.is(j, "using") && s.is(j+1, "(") && s.ends[j+1] > 0:
			lists = append(lists, strings.TrimSpace(s.written(s.inside(j+1))))
		case s.is(j, "natural"):
			isNatural = true
		case s.is(j, "join"), s.is(j, ",") && !s.isIn(j, "select"):
			joins++
		}
	}
	switch {
	case len(lists) == 0 && !isNatural:
	case len(lists) == joins && len(slices.Compact(lists)) == 1:
		s.texts[i] = " " + lists[0] + ", * EXCLUDE (" + lists[0] + ")"
	default:
		s.refuse(errStarOrder)
	}
}

// holdsTables reports whether a bracket groups joins in FROM.
func (s *statement) holdsTables(open int) bool {
	isQuery := s.is(open+1, "select", "with", "from", "values")
	return !isQuery && !s.isIn(open, "select") && s.is(open-1, "from", "join", ",", "(")
}

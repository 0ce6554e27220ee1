package dialect

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// subscript refuses negative places in x[i] and x[i:j]. They are outside the list in PostgreSQL, and count from its end in DuckDB.
func (s *statement) subscript(open int) {
	if s.ends[open] == 0 || !s.endsValue(open-1) || s.is(open-1, "array", "values", "lambda") {
		return
	}
	if len(s.split(s.inside(open), ",", "for")) > 1 { // a list after a keyword
		return
	}
	for _, place := range s.split(s.inside(open), ":") {
		isLiteral := s.isConstant(place) && s.at(place.first).Kind != sqltext.Parameter
		if !isLiteral && !s.is(place.last, "-") {
			s.wrap(place, "place")
		}
	}
}

// joinedLists rewrites the values that are joined by ||, of which the first is at i. PostgreSQL skips a list that is
// null, and DuckDB returns null.
func (s *statement) joinedLists(i int) {
	if !s.hasLists || !s.endsValue(i-1) {
		return
	}
	first := s.valueBefore(i)
	if s.is(first.first-1, "||") {
		return
	}
	values := append([]span{first}, s.joinedValues(i+1)...)
	switch {
	case slices.ContainsFunc(values, func(value span) bool { return s.at(value.first).Kind == sqltext.String && value.len() == 1 }):
	case slices.ContainsFunc(values, s.isListLiteral):
		for _, value := range values[1:] {
			s.texts[value.first-1] = ","
		}
		s.enclose(span{first.first, values[len(values)-1].last}, " list_concat(", ")")
	default:
		for _, value := range values {
			if !s.isConstant(value) {
				s.wrap(value, "joined")
			}
		}
	}
}

// isListLiteral reports whether a value is a list that is never null.
func (s *statement) isListLiteral(value span) bool {
	open := value.first
	if s.is(open, "array") {
		open++
	} else if !s.is(open, "[") {
		return false
	}
	isCastToList := s.is(s.ends[open]+1, "::") && s.is(value.last-1, "[")
	return s.ends[open] == value.last || isCastToList
}

// series makes generate_series in a select list yield rows, unless the statement takes it for the list that it is in DuckDB.
func (s *statement) series(call int) {
	end, taker := s.ends[call+1], s.at(s.parents[call]-1).Name()
	takesList := slices.Contains([]string{"unnest", "len", "length", "any", "all", "apply", "filter", "reduce"}, taker) ||
		strings.HasPrefix(taker, "list_") || strings.HasPrefix(taker, "array_")
	isArgument := takesList && s.parents[call] > s.clauses[call]
	isList := isArgument || s.is(call-1, "in") || s.is(end+1, "[", ".") || len(s.arguments(call)) == 1
	if s.isIn(call, "select") && !isList {
		s.wrap(span{call, end}, "rows")
	}
}

// members rewrites the list of an ANY or ALL. If it is null, so is PostgreSQL's result, but DuckDB takes it for empty.
func (s *statement) members(keyword int) {
	if !s.isCall(keyword) || !s.is(keyword-1, "=", "<>", "!=", "<", ">", "<=", ">=") {
		return
	}
	list := s.inside(keyword + 1)
	isQuery := s.hasWord(list, "select", "from", "values")
	isGiven := s.at(list.first).Kind == sqltext.String || s.has(list, func(i int) bool { return s.at(i).Kind == sqltext.Parameter })
	if !isQuery && !isGiven && !s.isListLiteral(list) {
		s.wrap(list, "members")
	}
}

// sortDistinct gives the values of string_agg(DISTINCT x) and array_agg(DISTINCT x) the order that they have in PostgreSQL.
func (s *statement) sortDistinct(call int) {
	isSorted := len(s.split(s.inside(call+1), "order")) > 1
	if !s.is(call+2, "distinct") || isSorted {
		return
	}
	whole, each := span{call, s.ends[call+1]}, s.arguments(call)
	if s.is(whole.last+1, "filter") && s.isCall(whole.last+1) {
		whole.last = s.ends[whole.last+2]
	}
	switch {
	case s.is(whole.last+1, "over"): // only DuckDB takes it
	case s.is(call, "array_agg"):
		s.wrap(whole, "sorted")
	case len(each) == 2 && s.isConstant(each[1]):
		separator := each[1].first
		s.unicodeEscapes(separator)
		s.enclose(whole, " "+standInPrefix+"string_agg(", ", "+s.texts[separator]+")")
		s.texts[call], s.texts[separator-1], s.texts[separator] = "array_agg", "", " "
	}
}

package dialect

import (
	"regexp"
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
	if s.lists == 0 {
		return
	}
	values := s.chainAt(i)
	switch {
	case slices.ContainsFunc(values, func(value span) bool { return s.at(value.first).Kind == sqltext.String && value.len() == 1 }):
	case slices.ContainsFunc(values, s.isListLiteral):
		for _, value := range values[1:] {
			s.texts[value.first-1] = ","
		}
		s.enclose(span{values[0].first, values[len(values)-1].last}, " list_concat(", ")")
	default:
		for _, value := range values {
			if !s.isConstant(value) {
				s.wrap(value, "joined")
			}
		}
	}
}

// chainAt returns the values that are joined by ||, or nil unless the first || is at i.
func (s *statement) chainAt(i int) []span {
	if !s.endsValue(i - 1) {
		return nil
	}
	first := s.valueBefore(i)
	if s.is(first.first-1, "||") {
		return nil
	}
	return append([]span{first}, s.joinedValues(i+1)...)
}

const errDimensions = RefusalError("an array has one dimension, which begins at 1\nWrite [[1, 2], [3, 4]] or list([a, b]) for a list of lists, and to_json(x) to make a text of it.")

// dimensions refuses PostgreSQL's ways to write an array of two dimensions. Its elements would be lists in DuckDB.
func (s *statement) dimensions(open int) {
	isInArray := s.is(open-1, "[") && s.is(open-2, "array")
	isType := s.is(open+1, "]") && s.is(open+2, "[") && s.is(open+3, "]")
	if isInArray || isType {
		s.refuse(errDimensions)
	}
	if !s.is(open-1, "array") || s.ends[open] == 0 {
		return
	}
	isCompound := func(element span) bool { return element.len() > 0 && !s.isConstant(element) }
	if slices.ContainsFunc(s.split(s.inside(open), ","), isCompound) || s.hasParameter(s.inside(open)) {
		s.flat(span{open - 1, s.ends[open]})
	}
}

// shapedArray matches the text of an array that has several dimensions, or names its bounds.
var shapedArray = regexp.MustCompile(`^\s*(\{\s*\{|(\[[-\d:]+\])+=)`)

// castToList checks a cast whose :: or AS is at i.
func (s *statement) castToList(i int) {
	if s.is(i+1, "real", "float4") {
		s.refuse(errReal)
	}
	if s.is(i+1, "time", "timestamp", "timestamptz", "interval") {
		s.roundList(i)
	}
	if text, _ := PlainText(s.at(i - 1)); shapedArray.MatchString(text) {
		s.refuse(errDimensions)
	}
}

// flat refuses an array whose elements turn out to be lists.
func (s *statement) flat(array span) {
	if s.lists > 1 {
		s.wrap(array, "flat")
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
	if list, isFound := s.listAt(keyword); isFound && !s.hasParameter(list) {
		s.wrap(list, "members")
	}
}

// WithNullLists does for lists with parameters what Rewrite does for the others. Their types must have been inferred.
func WithNullLists(text string) string {
	s := newStatement(sqltext.Tokens(text))
	for i := range s.tokens {
		if list, isFound := s.listAt(i); isFound && s.hasParameter(list) {
			s.enclose(list, "coalesce(", ", [NULL])")
		}
	}
	return s.String()
}

// listAt returns the list of the ANY or ALL at a token, if it may be null.
func (s *statement) listAt(keyword int) (list span, isFound bool) {
	isQuantifier := s.is(keyword, "any", "some", "all") && s.is(keyword-1, "=", "<>", "!=", "<", ">", "<=", ">=")
	if !isQuantifier || !s.isCall(keyword) || s.err != nil {
		return list, false
	}
	list = s.inside(keyword + 1)
	isQuery := s.hasWord(list, "select", "from", "values")
	return list, !isQuery && s.at(list.first).Kind != sqltext.String && !s.isListLiteral(list)
}

func (s *statement) hasParameter(p span) bool {
	return s.has(p, func(i int) bool { return s.at(i).Kind == sqltext.Parameter })
}

// separator makes a separator of string_agg that is null an empty one. DuckDB's result would be null.
func (s *statement) separator(call int) {
	each := s.split(s.split(s.inside(call+1), "order")[0], ",")
	if !s.is(call, "string_agg") || len(each) != 2 {
		return
	}
	switch separator := each[1]; {
	case separator.len() != 1:
		s.wrap(separator, "separator")
	case s.at(separator.first).Kind != sqltext.String: // sortDistinct may move this token
		s.texts[separator.first] = " " + wrapperPrefix + "separator(" + s.texts[separator.first] + ")"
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
	case len(each) == 2 && (s.isConstant(each[1]) || each[1].len() == 1 && s.is(each[1].first, "null")):
		separator := each[1].first
		s.unicodeEscapes(separator)
		s.enclose(whole, " "+standInPrefix+"string_agg(", ", "+s.texts[separator]+")")
		s.texts[call], s.texts[separator-1], s.texts[separator] = "array_agg", "", " "
	}
}

package dialect

// PostgreSQL widens a real that meets another kind of number, and DuckDB narrows the other.

import "github.com/countinghouse/countinghouse/lake/query/sqltext"

const errReal = RefusalError("a real would be computed with other digits than in PostgreSQL\nWrite float8 or numeric, or send a parameter as one of them.")

var (
	arithmeticOperators = []string{"+", "-", "*", "/", "^"}
	comparisonOperators = []string{"=", "<>", "!=", "<", ">", "<=", ">="}
)

// realParameter treats a parameter that the client has declared as a real like a cast to that type.
func (s *statement) realParameter(i int) {
	switch s.typeOf(s.at(i)) {
	case "FLOAT":
		s.real(span{i, i})
	case "FLOAT[]":
		s.refuse(errReal)
	}
}

// real widens a value of that type, or refuses it where that would not give PostgreSQL's answer.
func (s *statement) real(value span) {
	outer := s.withSignAndBrackets(value)
	before, after := outer.first-1, outer.last+1
	meets := func(words ...string) bool { return s.is(before, words...) || s.is(after, words...) }
	isCast := s.is(after, "::") || s.is(after, "as") && s.is(before-1, "cast", "try_cast")
	isComputed := meets(arithmeticOperators...)
	isCompared := meets(comparisonOperators...) || s.is(before, "between") || s.is(before, "and") && !s.is(after, "in", "not", "between")
	isRounded := s.is(before-1, "round") && s.is(after, ")")
	isShown := s.parents[outer.first] < 0 && s.isIn(outer.first, "select") && !meets("in", "not", "between", "and", "then", "else", "when")
	lendsType := s.at(before).Kind == sqltext.Symbol && s.isUntyped(before-1) || s.at(after).Kind == sqltext.Symbol && s.isUntyped(after+1)
	switch {
	case isCast && s.is(after+1, "real", "float4", "float8", "double"): // these lose nothing
	case isCast, isComputed && s.reals > 1:
		s.refuse(errReal)
	case (isComputed || isCompared) && lendsType:
		s.refuse(errReal)
	case isComputed, isCompared:
		s.wrap(value, "double")
	case !isRounded && !isShown && !s.is(after, "is"):
		s.refuse(errReal)
	}
}

func (s *statement) withSignAndBrackets(value span) span {
	if s.is(value.first-1, "-") && !s.endsValue(value.first-2) {
		value.first--
	}
	for s.is(value.first-1, "(") && s.is(value.last+1, ")") && !s.endsValue(value.first-2) && !s.is(value.first-2, "in") {
		value = span{value.first - 1, value.last + 1}
	}
	return value
}

// isUntyped reports whether a token is a text or a parameter that takes the type of what it meets.
func (s *statement) isUntyped(i int) bool {
	t := s.at(i)
	hasNoType := t.Kind == sqltext.String || t.Kind == sqltext.Parameter && s.typeOf(t) == ""
	return hasNoType && !s.is(i+1, "::") && !s.is(i-1, "->>")
}

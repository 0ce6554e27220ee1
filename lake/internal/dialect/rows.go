package dialect

// PostgreSQL compares rows such as (a, b) field by field, so a null makes the result unknown. DuckDB takes null for the
// highest value there. This file writes the comparisons out. It repeats fields, so it runs before all other rules.

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

func withoutRowComparisons(tokens []sqltext.Token) ([]sqltext.Token, error) {
	s := newStatement(tokens)
	text := s.writtenOut(span{0, len(tokens) - 1}, 0)
	return sqltext.Tokens(text), s.err
}

// rowsDepthMax bounds comparisons within the fields of others.
const rowsDepthMax = 8

// row is a bracket with several values.
type row struct {
	span
	fields []span
}

// rowAt returns the row that begins at i.
func (s *statement) rowAt(i int) (r row, isFound bool) {
	open, isNamed := i, s.is(i, "row")
	if isNamed {
		open++
	}
	if !s.is(open, "(") || s.ends[open] == 0 || s.is(open+1, "select", "with", "from", "values") {
		return r, false
	}
	r = row{span{i, s.ends[open]}, s.split(s.inside(open), ",")}
	return r, (isNamed || len(r.fields) > 1) && !s.is(r.last+1, "::", ".", "[")
}

func (s *statement) writtenOut(p span, depth int) string {
	if depth > rowsDepthMax {
		s.refuse(errIntricate)
	}
	var b strings.Builder
	for i := p.first; i <= p.last && s.err == nil; i++ {
		text, last := s.comparisonAt(i, depth+1)
		b.WriteString(s.at(i).Space)
		b.WriteString(text)
		i = last
	}
	return b.String()
}

// comparisonAt returns the comparison of rows that begins at i, and its last token. If there is none, it returns the token.
func (s *statement) comparisonAt(i, depth int) (text string, last int) {
	left, isRow := s.rowAt(i)
	if !isRow || s.endsValue(i-1) || s.is(i-1, "in", "as", "all") {
		return s.at(i).Text, i
	}
	operator := left.last + 1
	if end := s.nullTestEnd(operator); end > 0 {
		test := sqltext.Join(s.tokens[operator : end+1])
		return " (" + strings.Join(s.fieldTexts(left, depth), " "+test+" AND ") + " " + test + ")", end
	}
	right, isRow := s.rowAt(operator + 1)
	if isRow && s.is(operator, "=", "<>", "!=", "<", ">", "<=", ">=") && len(left.fields) == len(right.fields) {
		return s.compared(s.fieldTexts(left, depth), s.at(operator).Text, s.fieldTexts(right, depth)), right.last
	}
	if text, last, isFound := s.membership(left, depth); isFound {
		return text, last
	}
	return s.at(i).Text, i
}

func (s *statement) fieldTexts(r row, depth int) []string {
	texts := make([]string, len(r.fields))
	for i, field := range r.fields {
		texts[i] = s.writtenOut(field, depth)
		if field.len() != 1 {
			texts[i] = "(" + texts[i] + ")"
		}
	}
	return texts
}

func (s *statement) compared(left []string, operator string, right []string) string {
	var b strings.Builder
	last, brackets := len(left)-1, 1
	b.WriteString(" (")
	for i := range last {
		switch operator {
		case "=":
			b.WriteString(left[i] + " = " + right[i] + " AND ")
		case "<>", "!=":
			b.WriteString(left[i] + " <> " + right[i] + " OR ")
		default:
			b.WriteString(left[i] + " " + operator[:1] + " " + right[i] + " OR " + left[i] + " = " + right[i] + " AND (")
			brackets++
		}
	}
	b.WriteString(left[last] + " " + operator + " " + right[last] + strings.Repeat(")", brackets))
	s.spend(b.Len())
	return b.String()
}

// fewRows is the longest list of rows that is as quick when it is written out.
const fewRows = 8

// membership writes out a row's IN or NOT IN, if a list of rows follows. DuckDB's is right for a subquery.
func (s *statement) membership(left row, depth int) (text string, last int, isFound bool) {
	in, not := left.last+1, ""
	if s.is(in, "not") {
		in, not = in+1, "NOT"
	}
	if !s.is(in, "in") || !s.is(in+1, "(") || s.ends[in+1] == 0 {
		return "", 0, false
	}
	fields, last := s.fieldTexts(left, depth), s.ends[in+1]
	var each []string
	mayHaveNulls := false // that change the result, if the left row has none
	for _, member := range s.split(s.inside(in+1), ",") {
		right, isRow := s.rowAt(member.first)
		if !isRow || right.span != member || len(right.fields) != len(fields) || s.err != nil {
			return "", 0, false
		}
		each = append(each, s.compared(fields, "=", s.fieldTexts(right, depth)))
		mayHaveNulls = mayHaveNulls || slices.ContainsFunc(right.fields, func(field span) bool {
			return !s.isConstant(field) || not != "" && s.at(field.first).Kind == sqltext.Parameter
		})
	}
	text = " (" + not + " (" + strings.Join(each, " OR") + "))"
	if len(each) > fewRows && !mayHaveNulls {
		asWritten := "row(" + strings.Join(fields, ", ") + ") " + sqltext.Join(s.tokens[left.last+1:last+1])
		text = " (CASE WHEN " + strings.Join(fields, " IS NULL OR ") + " IS NULL THEN" + text + " ELSE " + asWritten + " END)"
	}
	return text, last, true
}

// resultRow refuses a row that begins at i and is a column of the result. It would be a JSON object whose keys are all empty.
func (s *statement) resultRow(i int) {
	if s.parents[i] >= 0 || !s.isIn(i, "select") || !s.is(i-1, "select", "distinct", ",") {
		return
	}
	if r, isRow := s.rowAt(i); isRow && (r.last == len(s.tokens)-1 || s.is(r.last+1, ",", "as", "from", ";")) {
		s.refuse(RefusalError("a row is a column of the result\nWrite its fields without the brackets, or json_array(a, b)."))
	}
}

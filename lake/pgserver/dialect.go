package pgserver

// Forms in which both meanings are useful. They keep DuckDB's unless a connection sets dialect to postgresql.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

const dialect, ownDialect, postgresDialect = "dialect", "duckdb", "postgresql"

// inPostgresDialect rewrites those forms.
func inPostgresDialect(tokens []sqltext.Token) []sqltext.Token {
	tokens = slices.Clone(tokens)
	at := func(i int) sqltext.Token {
		if i < 0 || i >= len(tokens) {
			return sqltext.Token{Kind: sqltext.Symbol}
		}
		return tokens[i]
	}
	groups, divides := sqlshape.Groups(tokens), slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return t.Is("/") })
	for i, t := range slices.Clone(tokens) {
		switch isName := at(i-1).Is(".") || at(i-1).Is("as"); {
		case t.Is("/"):
			tokens[i].Text = "//"
		case t.Is("desc") && i > 0 && !isName && !at(i+1).Is("nulls"):
			tokens[i].Text += " NULLS FIRST"
		case t.Is("sum") && divides && !isName && groups[i+1] > i+2:
			first := i + 2
			if at(first).Is("distinct") || at(first).Is("all") {
				first++
			}
			tokens[first].Space += " " + catalogSchema + ".summand("
			tokens[groups[i+1]].Space += ")"
		case (t.Is("round") || t.Is("trunc") || t.Is("sign")) && divides && !isName && groups[i+1] > i+2:
			tokens[i].Space += " " + catalogSchema + ".not_integer("
			tokens[groups[i+1]].Text += ")"
		case (t.Is("extract") || t.Is("date_part")) && !isName && groups[i+1] > i+2:
			asNumeric(tokens[i : groups[i+1]+1])
		case t.Is("percentile_cont") && groups[i+1] > 0 && at(groups[i+1]+1).Is("within") && groups[groups[i+1]+3] > groups[i+1]+6:
			first, end := groups[i+1]+6, groups[groups[i+1]+3] // after WITHIN GROUP (ORDER BY
			for slices.ContainsFunc([]string{"asc", "desc", "nulls", "first", "last"}, at(end-1).Is) && end-1 > first {
				end--
			}
			tokens[first].Space += " " + catalogSchema + ".continuous("
			tokens[end].Space = ")" + tokens[end].Space
		case t.Is("similar") && at(i+1).Is("to"):
			end := patternEnd(tokens, groups, i+2)
			if end < i+2 {
				continue
			}
			if end == i+2 && strings.HasPrefix(at(end).Text, "'") {
				tokens[end].Text = literal(similarPattern(plain(at(end))))
				continue
			}
			tokens[i+2].Space += " coalesce(error('SIMILAR TO takes a pattern in quotes: use ~ or LIKE'), "
			tokens[end].Text += ")"
		}
	}
	return sqltext.Tokens(sqltext.Join(tokens))
}

// asNumeric makes a call of extract or date_part return fractions of seconds, and a number that / does not truncate.
func asNumeric(call []sqltext.Token) {
	field, last := &call[2], &call[len(call)-1]
	name := strings.ToLower(strings.Trim(field.Text, "'"))
	factor := map[string]string{"second": "0.000001", "millisecond": "0.001"}[strings.TrimSuffix(name, "s")]
	switch {
	case factor != "":
		field.Text = "'microseconds'"
		call[0].Space += "("
		last.Text += " * " + factor + ")"
	case name != "epoch" && name != "julian" && field.Kind != sqltext.Parameter:
		last.Text += "::DECIMAL(19, 0)"
	}
}

// seriesAsRows makes generate_series in a select list yield rows, not one list.
func (t *translator) seriesAsRows() bool {
	if t.settings.get(dialect) != postgresDialect || t.clauses[len(t.clauses)-1] != "select" {
		return false
	}
	t.put(1, catalogSchema+".series_rows")
	return true
}

var similarPart = regexp.MustCompile(`(?s)\\.|\[\^?\]?(?:\[:\w+:\]|[^\]])*\]|[%_.^$]`)

// similarPattern returns the regular expression for a pattern of SIMILAR TO.
func similarPattern(pattern string) string {
	return "(?s)" + similarPart.ReplaceAllStringFunc(pattern, func(part string) string {
		switch part {
		case "%":
			return ".*"
		case "_":
			return "."
		case ".", "^", "$":
			return `\` + part
		}
		return part
	})
}

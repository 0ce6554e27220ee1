package query

import (
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// DuckDB substitutes macro arguments as text, so a column passed to a view would resolve to the view's
// own column of that name: statement(account) would cover all accounts. So each view exists twice. The
// public one evaluates its arguments in a scope without columns. The one named with constantPrefix
// takes constant arguments, which let DuckDB skip files by time and instrument.

const constantPrefix = "constant_"

// macro is the definition of a view with parameters.
type macro struct {
	name       string
	parameters []string
	required   int             // the other parameters have defaults
	begin      []sqltext.Token // up to its WITH
	body       []sqltext.Token
}

// parseMacro returns nil for a statement that defines something else.
func parseMacro(statement string) *macro {
	tokens := sqltext.Tokens(statement)
	open := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return t.Is("(") })
	with := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return t.Is("with") })
	if open < 1 || with < 2 || !tokens[with-1].Is("table") {
		return nil
	}
	m := &macro{name: tokens[open-1].Name(), begin: tokens[:with], body: tokens[with+1:]}
	for _, p := range arguments(tokens[open+1:]) {
		m.parameters = append(m.parameters, p[0].Name())
		if len(p) == 1 {
			m.required++
		}
	}
	return m
}

// arguments splits the tokens after an opening bracket at its commas. It returns nil if the bracket is not closed.
func arguments(tokens []sqltext.Token) (each [][]sqltext.Token) {
	begin, depth := 0, 0
	for i, t := range tokens {
		switch {
		case t.Is("("), t.Is("["):
			depth++
		case t.Is(")") && depth == 0:
			return append(each, tokens[begin:i])
		case t.Is(")"), t.Is("]"):
			depth--
		case t.Is(",") && depth == 0:
			each, begin = append(each, tokens[begin:i]), i+1
		}
	}
	return nil
}

// assigns reports whether a token stands between the name of an argument and its value.
func assigns(t sqltext.Token) bool { return t.Is(":=") || t.Is("=>") }

// signature returns what stands between the view's name and its query.
func (m *macro) signature() string {
	return sqltext.Join(m.begin[slices.IndexFunc(m.begin, func(t sqltext.Token) bool { return t.Is("(") }):])
}

// scoped returns the definition of the view that evaluates its arguments in a scope without columns.
func (m *macro) scoped() string {
	// The names stand outside the SELECT, where an argument cannot meet them.
	given := "given(given_" + strings.Join(m.parameters, ", given_") + ") AS (SELECT " + strings.Join(m.parameters, ", ") + "),"
	body := slices.Clone(m.body)
	for i := range body {
		if t := &body[i]; t.Kind == sqltext.Word && slices.Contains(m.parameters, t.Name()) {
			t.Text = "(SELECT given_" + t.Name() + " FROM given)"
		}
	}
	return sqltext.Join(m.begin) + " WITH " + given + sqltext.Join(body)
}

// constant returns the definition of the view for constant arguments.
func (m *macro) constant() string {
	begin := slices.Clone(m.begin)
	for i := range begin {
		if begin[i].Name() == m.name {
			begin[i].Text = constantPrefix + m.name
		}
	}
	return sqltext.Join(begin) + " WITH" + sqltext.Join(m.body)
}

// definitions returns the statements that define the views of a script, and the views with parameters by name.
func definitions(script []string) (statements []string, views map[string]*macro) {
	views = make(map[string]*macro)
	for _, statement := range script {
		m := parseMacro(statement)
		if m == nil {
			statements = append(statements, statement)
			continue
		}
		views[m.name] = m
		statements = append(statements, m.scoped(), m.constant())
	}
	return statements, views
}

// chooseViews rewrites calls of views whose arguments are all constant to use the constant variant.
func chooseViews(tokens []sqltext.Token) {
	for i, t := range tokens {
		m := viewAt(tokens, i)
		if m == nil {
			continue
		}
		if n := constants(tokens[i+2:]); m.required <= n && n <= len(m.parameters) {
			tokens[i].Text = constantPrefix + m.name
		} else if m.name != t.Name() {
			tokens[i].Text = m.name
		}
	}
}

// viewAt returns the view whose call begins at token i, or nil. A statement with an asset is a view of its own, because its
// amounts may have more decimals.
func viewAt(tokens []sqltext.Token, i int) *macro {
	isCall := i+1 < len(tokens) && tokens[i+1].Is("(")
	isQualified := i > 0 && tokens[i-1].Is(".")
	switch name := tokens[i].Name(); {
	case !isCall, isQualified:
		return nil
	case name == "statement" && len(arguments(tokens[i+2:])) == 2:
		return viewMacros["asset_statement"]
	default:
		return viewMacros[name]
	}
}

// constants returns the number of arguments before the closing bracket, or -1 if one may refer to a column.
func constants(tokens []sqltext.Token) int {
	n, depth := 0, 0
	for i, t := range tokens {
		if n == 0 && !t.Is(")") {
			n = 1
		}
		switch {
		case t.Is("("):
			depth++
		case t.Is(")") && depth == 0:
			return n
		case t.Is(")"):
			depth--
		case t.Is(",") && depth == 0:
			n++
		case t.Name() != "" && !constantWord(tokens, i):
			return -1
		}
	}
	return -1
}

// constantWord reports whether the word at i is certainly not a column: it is a function, a type name next to its
// value, the name of an argument, or a unit as in interval 1 day.
func constantWord(tokens []sqltext.Token, i int) bool {
	if i+1 < len(tokens) && (tokens[i+1].Is("(") || literal(tokens[i+1]) || assigns(tokens[i+1])) || slices.ContainsFunc([]string{"as", "null", "true", "false"}, tokens[i].Is) {
		return true
	}
	return i > 0 && (literal(tokens[i-1]) || tokens[i-1].Is("as") || tokens[i-1].Is("::"))
}

func literal(t sqltext.Token) bool { return t.Kind == sqltext.String || t.Kind == sqltext.Number }

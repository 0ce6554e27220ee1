package pgserver

// Forms that both dialects accept, and that mean something else in PostgreSQL's.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// withEscapes gives each LIKE and ILIKE the backslash as its escape character, unless it names one.
func withEscapes(tokens []sqltext.Token) []sqltext.Token {
	isLike := func(t sqltext.Token) bool {
		return t.Is("like") || t.Is("ilike") || t.Kind == sqltext.Symbol && likeOperators[t.Text] != ""
	}
	if !slices.ContainsFunc(tokens, isLike) {
		return tokens
	}
	tokens = slices.Clone(tokens)
	for i := 0; i+5 < len(tokens); i++ { // OPERATOR(pg_catalog.~~)
		if tokens[i].Is("operator") && tokens[i+3].Is(".") && isLike(tokens[i+4]) {
			tokens = slices.Replace(tokens, i, i+6, sqltext.Token{Kind: sqltext.Symbol, Text: tokens[i+4].Text, Space: " "})
		}
	}
	groups, ends := sqlshape.Groups(tokens), map[int]bool{}
	for i, t := range tokens {
		if !isLike(t) || i == 0 || tokens[i-1].Is(".") || tokens[i-1].Is("as") || tokens[i-1].Is("*") {
			continue
		}
		last := patternEnd(tokens, groups, i+1)
		isPlain := last == i+1 && tokens[last].Kind == sqltext.String && !strings.Contains(tokens[last].Text, `\`) // it lets DuckDB skip files
		namesEscape := last+1 < len(tokens) && tokens[last+1].Is("escape")
		ends[last] = last > i && !isPlain && !namesEscape
		if ends[last] && t.Kind == sqltext.Symbol {
			tokens[i].Text = likeOperators[t.Text]
		}
	}
	var out []sqltext.Token
	for i, t := range tokens {
		if out = append(out, t); ends[i] {
			out = append(out, sqltext.Tokens(` ESCAPE '\'`)...)
		}
	}
	return out
}

var likeOperators = map[string]string{"~~": " LIKE ", "!~~": " NOT LIKE ", "~~*": " ILIKE ", "!~~*": " NOT ILIKE "}

// floatType translates the type float, which has 4 bytes in DuckDB and 8 in PostgreSQL.
func (t *translator) floatType() bool {
	isType := t.last().Is("::") || t.last().Is("as") && t.clauses[len(t.clauses)-1] == "" && (t.peek(1).Is(")") || t.peek(1).Is("["))
	if !isType || t.peek(1).Is("(") { // both read a precision alike
		return false
	}
	t.put(1, "float8")
	return true
}

var hexLiteral = regexp.MustCompile(`^'\\x((?:[[:xdigit:]]{2})*)'$`)

// hexBytes translates bytes as PostgreSQL writes them, if they are cast or compared with the column data. DuckDB would
// read one byte, and then text.
func (t *translator) hexBytes() bool {
	isBytes := t.peek(1).Is("::") && t.peek(2).Is("bytea") || len(t.out) > 1 && t.last().Kind == sqltext.Symbol && t.out[len(t.out)-2].Name() == "data"
	m := hexLiteral.FindStringSubmatch(t.peek(0).Text)
	if !isBytes || m == nil {
		return false
	}
	t.put(1, "from_hex('"+m[1]+"')")
	return true
}

// patternEnd returns the last token of values that begin at first and are joined by ||, or first-1 if there are none.
func patternEnd(tokens []sqltext.Token, groups map[int]int, first int) (last int) {
	at := func(i int) sqltext.Token {
		if i < len(tokens) {
			return tokens[i]
		}
		return sqltext.Token{Kind: sqltext.Symbol}
	}
	if t := at(first); t.Kind == sqltext.Symbol && !t.Is("(") || t.Is("any") || t.Is("all") || t.Is("some") {
		return first - 1
	}
	for last = max(first, groups[first]); ; {
		switch next := at(last + 1); {
		case (next.Is("(") || next.Is("[")) && groups[last+1] > 0:
			last = groups[last+1]
		case next.Is("varying"):
			last++
		case (next.Is("||") || next.Is("::") || next.Is(".") || next.Is("collate")) && last+2 < len(tokens):
			last = max(last+2, groups[last+2])
		default:
			return last
		}
	}
}

// directive is one of PostgreSQL's format: the number of an argument, a width and a type.
var directive = regexp.MustCompile(`%(?:(\d+)\$)?(-?[\d*$]*)([sIL%])`)

// format translates PostgreSQL's format. DuckDB's has braces in its first argument, and stays.
func (t *translator) format() bool {
	n, pattern := t.call(), plain(t.peek(2))
	isLiteral := t.peek(2).Kind == sqltext.String && strings.HasPrefix(t.peek(2).Text, "'")
	isPostgres := t.settings.get(dialect) == postgresDialect
	switch {
	case !t.peek(n - 1).Is(")"):
		return false
	case isPostgres && (!isLiteral || !t.peek(3).Is(",") && !t.peek(3).Is(")")):
		t.put(n, "error('format takes its pattern in quotes')")
		return true
	case !isPostgres && (!isLiteral || !directive.MatchString(pattern) || duckField.MatchString(pattern)):
		return false
	}
	arguments := splitArguments(t.in[t.at+2 : t.at+n-1])
	var parts []string
	next, done := 1, 0
	for _, m := range directive.FindAllStringSubmatchIndex(pattern, -1) {
		parts, done = append(parts, literal(pattern[done:m[0]])), m[1]
		kind := pattern[m[6]:m[7]]
		if m[2] >= 0 {
			next, _ = strconv.Atoi(pattern[m[2]:m[3]]) // too large a number is refused below
		}
		switch {
		case kind == "%":
			parts = append(parts, "'%'")
			continue
		case m[5] > m[4] || next < 1 || next >= len(arguments) || len(parts) > directivesMax:
			t.put(n, "error('format takes %s, %I and %L without a width, and an argument for each')")
			return true
		}
		parts = append(parts, t.formatted(kind, arguments[next]))
		next++
	}
	t.put(n, "concat("+strings.Join(append(parts, literal(pattern[done:])), ", ")+")")
	return true
}

// directivesMax bounds the parts of a format, each of which may repeat an argument.
const directivesMax = 200

var duckField = regexp.MustCompile(`\{\d*(:[^{}%"]*)?\}`)

func (t *translator) formatted(kind string, argument []sqltext.Token) string {
	if t.formats++; t.formats > directivesMax { // nested calls would multiply the text
		return "error('the statement has too many directives of format')"
	}
	inner := translator{session: t.session, catalog: t.catalog, in: slices.Clone(argument), clauses: []string{""}, formats: t.formats}
	for inner.at < len(inner.in) {
		inner.step()
	}
	t.formats = inner.formats
	value := "(" + sqltext.Join(inner.out) + ")::VARCHAR"
	switch kind {
	case "I":
		return t.catalog.names["quote_ident"] + "(" + value + ")"
	case "L":
		return "coalesce(" + t.catalog.names["quote_literal"] + "(" + value + "), 'NULL')"
	}
	return value
}

func splitArguments(tokens []sqltext.Token) (each [][]sqltext.Token) {
	groups, begin := sqlshape.Groups(tokens), 0
	for i := 0; i < len(tokens); i = max(i, groups[i]) + 1 {
		if tokens[i].Is(",") {
			each, begin = append(each, tokens[begin:i]), i+1
		}
	}
	return append(each, tokens[begin:])
}

// functionColumns are the columns of pg_type that name a function.
var functionColumns = []string{"typinput", "typoutput", "typreceive", "typsend", "typmodin", "typmodout", "typanalyze", "typsubscript"}

// noFunction translates the 0 with which such a column is compared.
func (t *translator) noFunction() bool {
	isCompared := len(t.out) > 1 && (t.last().Is("=") || t.last().Is("!=") || t.last().Is("<>"))
	if t.peek(0).Text != "0" || !isCompared || !slices.Contains(functionColumns, t.out[len(t.out)-2].Name()) {
		return false
	}
	t.put(1, "'-'")
	return true
}

package pgserver

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// The setting dialect says whether a session's statements pass through dialect.Strict.
const dialectSetting, ownDialect, postgresDialect = "dialect", "duckdb", "postgresql"

// translate returns a statement for the engine. It changes only references to PostgreSQL's catalogs, types and
// settings, and the aliases of functions in FROM.
func (c *session) translate(tokens []sqltext.Token) (_ string, err error) {
	if c.settings.get(dialectSetting) == postgresDialect {
		if tokens, err = dialect.Strict(tokens); err != nil {
			return "", &failure{code: limitExceeded, message: err.Error()}
		}
	}
	t := translator{session: c, catalog: c.server.catalog, in: tokens, clauses: []string{""}}
	for t.at < len(t.in) {
		t.step()
	}
	return sqltext.Join(t.out), nil
}

type translator struct {
	*session
	catalog *catalog
	in, out []sqltext.Token
	at      int // next token of in
	// clauses holds the keyword of the current clause for each level of brackets.
	clauses []string
	sets    bool // a set_config has been translated
}

func (t *translator) peek(i int) sqltext.Token {
	if t.at+i < len(t.in) {
		return t.in[t.at+i]
	}
	return sqltext.Token{Kind: sqltext.Symbol}
}

func (t *translator) last() sqltext.Token {
	if len(t.out) == 0 {
		return sqltext.Token{Kind: sqltext.Symbol}
	}
	return t.out[len(t.out)-1]
}

func (t *translator) put(n int, text string) {
	t.out = append(t.out, sqltext.Token{Kind: sqltext.Word, Text: text, Space: t.peek(0).Space})
	t.at += n
}

// drop omits the next n tokens but keeps the white space before them.
func (t *translator) drop(n int) {
	space := t.peek(0).Space
	if t.at += n; t.at < len(t.in) {
		t.in[t.at].Space = space
	}
}

var clauseWords = map[string]bool{
	"select": true, "from": true, "where": true, "group": true, "having": true, "order": true, "limit": true, "on": true, "using": true, "window": true,
	"union": true, "join": true,
}

func (t *translator) step() {
	next := t.peek(0)
	switch {
	case next.Is("("), next.Is("["):
		t.clauses = append(t.clauses, "")
	case (next.Is(")") || next.Is("]")) && len(t.clauses) > 1:
		t.clauses = t.clauses[:len(t.clauses)-1]
	case next.Kind == sqltext.Word && clauseWords[next.Name()] && !t.last().Is(".") && (!next.Is("from") || t.fromClause()):
		t.clauses[len(t.clauses)-1] = next.Name()
	case next.Is("operator") && t.peek(1).Is("(") && t.peek(3).Is("."):
		t.put(6, t.peek(4).Text) // such as OPERATOR(pg_catalog.~)
		t.out[len(t.out)-1].Kind = sqltext.Symbol
		return
	case next.Is("collate"):
		if t.collation() {
			return
		}
	case next.Kind == sqltext.String && t.last().Is("("):
		if t.array() {
			return
		}
	case next.Kind == sqltext.Number:
		if t.noFunction() {
			return
		}
	case next.Is("::") && len(t.out) > 0:
		if t.cast() {
			return
		}
	case next.Name() != "" && !t.last().Is("."):
		if t.name() {
			return
		}
	}
	t.out = append(t.out, next)
	t.at++
}

// fromClause reports whether the next token, a FROM, begins a clause. It does not in
// extract(epoch FROM time) and in IS DISTINCT FROM.
func (t *translator) fromClause() bool {
	return len(t.out) == 0 || t.last().Is("(") || t.clauses[len(t.clauses)-1] == "select" && !t.last().Is("distinct")
}

var allSchemas = []string{query.PublicSchema, query.StoredSchema, "pg_catalog", "information_schema"}

// isSchema reports whether a name is a schema that clients use but DuckDB does not have.
func isSchema(name string) bool { return name == "public" || name == "pg_catalog" }

// collation omits collations that match DuckDB's own order.
func (t *translator) collation() bool {
	n := 1
	if t.peek(2).Is(".") {
		n = 3
	}
	switch t.peek(n).Name() {
	case "default", "C", "c", "POSIX", "ucs_basic":
		t.drop(n + 1)
		return true
	}
	return false
}

// name translates a name without a schema, or the first part of a qualified name.
func (t *translator) name() bool {
	name, dot := t.peek(0).Name(), t.peek(1).Is(".")
	callsBack := name == "pg_settings" || liveViews[name] != nil
	hasSchema := slices.Contains(allSchemas, t.peek(2).Name()) && t.peek(3).Is(".")
	switch {
	case dot && name == databaseName && hasSchema:
		t.drop(2)
		return true
	case dot && name == query.PublicSchema && !t.peek(3).Is("("): // the engine finds the table, whatever the search path
		return false
	case dot && isSchema(name):
		t.drop(2)
		return true
	case dot && name == "information_schema":
		if at, ok := t.catalog.names["information_"+t.peek(2).Name()]; ok {
			t.put(3, at)
			return true
		}
		return false
	case t.last().Is("as") || t.peek(0).Kind == sqltext.Quoted && !t.catalog.views[name] && !callsBack:
		return false
	case t.peek(1).Is("("):
		return t.function(name)
	case callsBack && dot:
		return false
	case callsBack:
		t.put(1, catalogSchema+"."+name+"("+literal(settingsKey)+")")
		next := t.peek(0).Name()
		isAlias := next != "" && !keywords[next]
		if !isAlias && next != "as" {
			t.out[len(t.out)-1].Text += " AS " + name
		}
		return true
	case t.catalog.views[name] && strings.HasPrefix(name, "pg_"): // views without this prefix are internal
		t.put(1, t.catalog.names[name])
		return true
	}
	switch name {
	case "current_user", "session_user", "current_role", "user":
		if !dot {
			t.put(1, literal(t.user))
			return true
		}
	case "current_catalog":
		t.put(1, literal(databaseName))
		return true
	case "current_schema":
		t.put(1, literal(ownSchemas(t.settings.get(searchPath))[0]))
		return true
	}
	return false
}

func literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// function translates the call of the function whose name is the next token.
func (t *translator) function(name string) bool {
	switch {
	case name == "lateral": // followed by a subquery
		return false
	case name == "set_config" && !t.beginsColumn(): // DuckDB leaves out what the result does not need
		t.put(t.call(), misplacedSet)
		return true
	case name == "current_setting", name == "set_config":
		key := literal(settingsKey)
		t.sets = t.sets || name == "set_config"
		if t.sets {
			key = catalogSchema + ".unplanned(" + key + ")"
		}
		t.beginCall(catalogSchema+"."+name, key)
		return true
	case name == "cast":
		return t.castCall()
	case name == "json_build_object":
		t.put(1, "json_object")
		return true
	case name == "pg_backend_pid":
		t.put(t.call(), catalogSchema+".pg_backend_pid("+strconv.FormatUint(uint64(t.id), 10)+")")
		return true
	}
	inFrom := t.clauses[len(t.clauses)-1] == "from" || t.clauses[len(t.clauses)-1] == "join"
	if begins := t.last().Is("from") || t.last().Is(",") || t.last().Is("join") || t.last().Is("lateral"); inFrom && begins && t.functionInFrom(name) {
		return true
	}
	at, ok := t.catalog.names[name]
	switch {
	case !ok, t.catalog.views[name]:
		return false
	case name == "current_schema":
		t.put(t.call(), at+"("+t.currentSchemas()+")")
	case name == "current_schemas":
		t.beginCall(at, t.currentSchemas())
	case name == "pg_table_is_visible", name == "to_regclass":
		t.beginCall(at, t.foundInStored())
	default:
		t.put(1, at)
	}
	return true
}

// beginCall replaces a function's name and its bracket, and puts an argument before the others.
func (t *translator) beginCall(function, first string) {
	t.put(2, function+"("+first+", ")
	t.clauses = append(t.clauses, "")
}

// beginsColumn reports whether the next token begins a column of the outermost SELECT.
func (t *translator) beginsColumn() bool {
	return slices.Equal(t.clauses, []string{"select"}) && slices.ContainsFunc([]string{"select", ","}, t.last().Is)
}

// call returns the number of tokens of the function call that begins at the next token.
func (t *translator) call() int {
	depth := 0
	for i := 1; t.at+i < len(t.in); i++ {
		switch {
		case t.peek(i).Is("("):
			depth++
		case t.peek(i).Is(")"):
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(t.in) - t.at
}

// functionInFrom translates a function that is used as a table. PostgreSQL allows this
// for every function, and the alias names its column too.
func (t *translator) functionInFrom(name string) bool {
	n := t.call()
	series := name == "generate_series" || name == "unnest"
	if !series && t.catalog.tableFunctions[name] || t.peek(n).Is("with") {
		return false
	}
	column := name
	end := n
	if t.peek(end).Is("as") {
		end++
	}
	alias := t.peek(end)
	if named := alias.Name() != "" && !keywords[alias.Name()]; named && !t.peek(end+1).Is("(") {
		column, end = alias.Text, end+1
	} else if named || end > n {
		return false
	} else {
		column = quoteName(column)
	}
	inner := translator{session: t.session, catalog: t.catalog, in: t.in[t.at : t.at+n : t.at+n], clauses: []string{""}}
	for inner.at < len(inner.in) {
		inner.step()
	}
	call := strings.TrimSpace(sqltext.Join(inner.out))
	if !series {
		call = "(SELECT " + call + ")"
	}
	t.put(end, call+" AS "+column+"("+column+")")
	return true
}

// keywords can follow a function in FROM without being its alias.
var keywords = map[string]bool{
	"where": true, "join": true, "left": true, "right": true, "inner": true, "full": true, "cross": true, "natural": true, "on": true, "group": true,
	"order": true, "limit": true, "union": true, "having": true, "window": true, "offset": true, "as": true, "with": true, "except": true, "intersect": true,
}

// array translates an array literal, as in "= ANY('{a,b}')".
func (t *translator) array() bool {
	if before := len(t.out) - 2; before < 0 || !t.out[before].Is("any") && !t.out[before].Is("all") {
		return false
	}
	if t.membership() {
		return true
	}
	list, err := listText(t.types, pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(plain(t.peek(0))))
	if err == nil {
		t.put(1, literal(*list)+"::VARCHAR[]")
	}
	return err == nil
}

// membership turns "= ANY('{1,2}')" into "IN ('1', '2')", and "<> ALL" into "NOT IN". There the elements take the type
// of the left side.
func (t *translator) membership() bool {
	at := len(t.out) - 3
	if at < 0 || !t.peek(1).Is(")") {
		return false
	}
	in := map[string]string{"=any": "IN", "<>all": "NOT IN", "!=all": "NOT IN"}[t.out[at].Text+t.out[at+1].Name()]
	elements, err := elementTexts(t.types, pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(plain(t.peek(0))))
	if in == "" || err != nil {
		return false
	}
	each := make([]string, len(elements))
	for i, e := range elements {
		if each[i] = "NULL"; e != nil {
			each[i] = literal(*e)
		}
	}
	t.out[at].Space, t.out[at].Text, t.out[at+1] = " ", in, sqltext.Token{}
	t.put(1, cmp.Or(strings.Join(each, ", "), "SELECT NULL WHERE false"))
	return true
}

// cast translates casts to types such as regclass, which convert between the names and
// the numbers of catalog objects.
func (t *translator) cast() bool {
	n := 1
	if t.peek(2).Is(".") && isSchema(t.peek(1).Name()) {
		n = 3
	}
	name := t.peek(n).Name()
	if last := t.last(); last.Kind == sqltext.String && t.peek(n+1).Is("[") {
		if list, err := listText(t.types, pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(plain(last))); err == nil {
			t.out[len(t.out)-1].Text = literal(*list) // such as '{a,b}'::text[]
		}
	}
	if element, array := strings.CutPrefix(name, "_"); array && t.peek(n+1).Is("::") && t.peek(n+2).Is("text") {
		// With casts such as $1::_int8::text, asyncpg asks how to write a list in a statement.
		t.wrap(sqlshape.Operand(t.out), t.catalog.names["array_text"], "::"+quoteName(element)+"[]")
		t.at += n + 3
		return true
	}
	if !strings.HasPrefix(name, "reg") || t.catalog.names[name+"_of"] == "" {
		if n == 3 {
			t.out = append(t.out, t.peek(0))
			t.at++
			t.drop(2)
			return true
		}
		return false
	}
	begin := sqlshape.Operand(t.out)
	operand := t.out[begin:]
	function, more := t.catalog.names[name+"_name"], ""
	if name == "regclass" {
		more = ", " + t.foundInStored()
	}
	if isList := t.peek(n+1).Is("[") && t.peek(n+2).Is("]"); isList {
		if operand[0].Kind == sqltext.String {
			function = t.catalog.names[name+"_of"]
		}
		t.wrap(begin, "(SELECT list("+function+"(reg_value"+more+") ORDER BY reg_place) FROM unnest("+t.catalog.names["reg_elements"], "")
		t.out[begin].Text += ") WITH ORDINALITY reg_list(reg_value, reg_place))"
		t.at += n + 3
		return true
	}
	isCompared := t.peek(n+1).Is("=") || t.peek(n+1).Is("!=") || t.peek(n+1).Is("<>")
	meetsNumber := t.peek(n+2).Kind == sqltext.String && t.peek(n+3).Is("::") && t.peek(n+4).Name() == name
	if isCompared && meetsNumber && operand[0].Kind == sqltext.Word && !strings.HasPrefix(name, "regproc") {
		t.at += n + 1 // as in prorettype::regtype != 'trigger'::regtype, where both sides stay numbers
		return true
	}
	numbered := !strings.HasPrefix(name, "regproc") || t.peek(n+1).Is("::")
	if kind := operand[0].Kind; numbered && len(operand) == 1 && (kind == sqltext.String || kind == sqltext.Parameter) {
		function = t.catalog.names[name+"_of"]
	}
	t.wrap(begin, function, more)
	t.at += n + 1
	return true
}

// wrap makes the tokens from begin on, followed by a suffix, the argument of a function.
func (t *translator) wrap(begin int, function, suffix string) {
	space := t.out[begin].Space
	t.out[begin].Space = ""
	t.out = append(t.out[:begin], sqltext.Token{Kind: sqltext.Word, Text: function + "(" + sqltext.Join(t.out[begin:]) + suffix + ")", Space: space})
}

// castCall turns CAST(x AS regclass) and the like into (x)::regclass, which cast translates.
func (t *translator) castCall() bool {
	n := t.call()
	as := n - 3
	if as > 4 && t.peek(as).Is(".") {
		as -= 2
	}
	if as < 3 || !t.peek(as).Is("as") || !t.peek(n-1).Is(")") || t.catalog.names[t.peek(n-2).Name()+"_name"] == "" {
		return false
	}
	value := t.in[t.at+1 : t.at+as]
	cast := []sqltext.Token{{Kind: sqltext.Symbol, Text: ")"}, {Kind: sqltext.Symbol, Text: "::"}, t.peek(n - 2)}
	if len(value) == 2 { // cast tells a name from a number by its one token
		value, cast = value[1:], cast[1:]
	}
	cast = slices.Concat(value, cast)
	cast[0].Space = t.peek(0).Space + " "
	t.at += n - len(cast)
	copy(t.in[t.at:], cast)
	return true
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

var catalogCall = regexp.MustCompile(`^(?:` + catalogSchema + `\.)?"?(\w+)"?\(`)

// columnName names columns without an alias as PostgreSQL does: a function call gets the
// name of its function.
func columnName(name string) string {
	m := catalogCall.FindStringSubmatch(name)
	if m == nil {
		return name
	}
	t := translator{in: sqltext.Tokens(strings.TrimPrefix(name, catalogSchema+"."))}
	if t.call() != len(t.in) {
		return name
	}
	if m[1] == "to_numeric" { // a cast has the name of its operand
		return columnName(name[len(m[0]) : len(name)-1])
	}
	if m[1] == "count_star" {
		return "count"
	}
	return m[1]
}

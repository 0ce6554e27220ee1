package query

// Statements see two schemas. public has what was sent, and stored has the lake's tables as they are. A connection's own views
// all lie in one schema of DuckDB, so those of stored have a prefix there.

import (
	"context"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
)

// The names of the schemas.
const (
	PublicSchema = "public"
	StoredSchema = "stored"
)

const storedPrefix = StoredSchema + "_"

// RelationsSQL lists the tables of both schemas: their schema_name and name, and the view_name, view_oid and sql of DuckDB's view.
const RelationsSQL = `SELECT if(starts_with(view_name, '` + storedPrefix + `'), '` + StoredSchema + `', '` + PublicSchema + `') AS schema_name,
  regexp_replace(view_name, '^` + storedPrefix + `', '') AS name, view_name, view_oid, sql FROM duckdb_views() WHERE database_name = 'temp' AND NOT internal`

// storedName returns the name of a table's view.
func storedName(t *tables.Table) string { return storedPrefix + t.Name }

// ViewOf returns the view_name of a table, whose name has its schema unless that is public.
func ViewOf(name string) string { return strings.Replace(name, StoredSchema+".", storedPrefix, 1) }

func isStoredTable(name string) bool {
	return slices.ContainsFunc(tables.All, func(t *tables.Table) bool { return t.Name == name })
}

// readsStored reports whether a statement with these words names a table of stored, or reads files itself.
func readsStored(words []string) bool {
	namesTable := slices.ContainsFunc(tables.All, func(t *tables.Table) bool { return slices.Contains(words, storedName(t)) })
	return namesTable || slices.Contains(words, "read_parquet")
}

type searchKey struct{}

// Searching returns a context whose statements look for a table in some schemas, in turn. By default that is public alone.
func Searching(ctx context.Context, path []string) context.Context {
	return context.WithValue(ctx, searchKey{}, path)
}

func searchPath(ctx context.Context) []string {
	path, _ := ctx.Value(searchKey{}).([]string)
	return path
}

// findsInStored reports whether a path finds a table's name in stored.
func findsInStored(path []string, name string) bool {
	for _, schema := range path {
		_, isPublic := relations()[name]
		switch {
		case schema == PublicSchema && isPublic:
			return false
		case schema == StoredSchema && isStoredTable(name):
			return true
		}
	}
	return false
}

// FoundInStored returns the names that mean a table of stored under a search path.
func FoundInStored(path []string) (names []string) {
	for _, t := range tables.All {
		if findsInStored(path, t.Name) {
			names = append(names, t.Name)
		}
	}
	return names
}

// inSchemas replaces the names of tables with those of the connection's views. See checkUseOfBusts for the error.
func inSchemas(path []string, tokens []sqltext.Token) ([]sqltext.Token, error) {
	if schema, lists := shownSchema(tokens); lists {
		return tablesIn(schema), nil
	}
	r := resolver{path: path, in: tokens, own: ownTables(tokens), inFrom: []bool{false}, isBare: make(map[int]bool)}
	for len(r.in) > 0 {
		r.step()
	}
	return r.out, checkUseOfBusts(r.out, r.isBare)
}

// tablesIn returns the query that stands for SHOW TABLES.
func tablesIn(schema string) []sqltext.Token {
	return sqltext.Tokens("SELECT name FROM (" + RelationsSQL + ") WHERE schema_name = " + quote(schema) + " ORDER BY name")
}

// shownSchema returns the schema whose tables a statement lists with SHOW TABLES.
func shownSchema(tokens []sqltext.Token) (schema string, lists bool) {
	statements := sqltext.Statements(tokens)
	if len(statements) != 1 {
		return "", false
	}
	words := statements[0]
	switch {
	case len(words) < 2, !words[0].Is("show"), !words[1].Is("tables"):
		return "", false
	case len(words) == 4 && words[2].Is("from"):
		return words[3].Name(), true
	}
	return PublicSchema, len(words) == 2
}

// ownTables returns the names that a statement defines with WITH. Each counts for so many of the last tokens.
func ownTables(tokens []sqltext.Token) map[string]int {
	if !has(tokens, "with") {
		return nil
	}
	own, ends, isRecursive := make(map[string]int), sqlshape.Groups(tokens), has(tokens, "recursive")
	for i := 1; i+2 < len(tokens); i++ {
		as := max(i, ends[i+1]) + 1 // after any names of columns
		query := as + 1
		for query < len(tokens) && has(tokens[query:query+1], "not", "materialized") {
			query++
		}
		isDefinition := has(tokens[i-1:i], "with", "recursive", ",") && ends[query] > 0 && tokens[as].Is("as")
		switch name := tokens[i].Name(); {
		case !isDefinition, own[name] > 0:
		case isRecursive:
			own[name] = len(tokens)
		default:
			own[name] = len(tokens) - ends[query]
		}
	}
	return own
}

// resolver is inSchemas at work.
type resolver struct {
	path    []string
	own     map[string]int // see ownTables
	in, out []sqltext.Token
	inFrom  []bool       // for each level of brackets, whether a comma there separates tables
	isBare  map[int]bool // the tokens of out that name a table without its schema
}

func (r *resolver) peek(i int) sqltext.Token {
	if i < len(r.in) {
		return r.in[i]
	}
	return sqltext.Token{Kind: sqltext.Symbol}
}

func (r *resolver) follows(words ...string) bool { return has(r.out[max(len(r.out)-1, 0):], words...) }

// beginsSource reports whether a table with an alias may come next.
func (r *resolver) beginsSource() bool {
	return r.inFrom[len(r.inFrom)-1] && r.follows("from", "join", ",", "(")
}

func (r *resolver) beginsTable() bool {
	return r.beginsSource() || r.follows("describe", "summarize", "show", "table", "pivot", "unpivot", "pivot_wider", "pivot_longer")
}

// drop omits the next n tokens, but keeps the white space before them.
func (r *resolver) drop(n int) {
	space := r.in[0].Space
	r.in = r.in[n:]
	r.in[0].Space = space
}

func (r *resolver) step() {
	if r.follows("(") && r.peek(0).Is("show") && r.peek(1).Is("tables") && r.peek(2).Is(")") {
		r.out, r.in = append(r.out, tablesIn(PublicSchema)...), r.in[2:]
	}
	r.dropCatalog()
	schema := ""
	isQualified := !r.follows(".") && r.peek(1).Is(".") && r.peek(2).Name() != ""
	isTableOrColumn := r.beginsTable() || r.peek(3).Is(".") || r.peek(3).Is("(")
	if name := r.peek(0).Name(); isQualified && isTableOrColumn && isSchema(name) {
		schema = name
		r.drop(2)
	}
	t := r.in[0]
	isTable := r.beginsTable() && !r.peek(1).Is(".") && !r.peek(1).Is("(")
	isOwn := len(r.in) <= r.own[t.Name()]
	isFound := schema == "" && isTable && findsInStored(r.path, t.Name()) && !isOwn
	if isFound || schema == StoredSchema && isTable {
		r.putStored(t)
		return
	}
	if schema == "" && isTable && t.Name() != "" {
		r.isBare[len(r.out)] = true
	}
	r.followClauses(t)
	if schema == PublicSchema && isTable && isOwn {
		r.out, t.Space = append(r.out, sqltext.Tokens(t.Space+"temp.main.")...), ""
	}
	r.out, r.in = append(r.out, t), r.in[1:]
}

func isSchema(name string) bool { return name == PublicSchema || name == StoredSchema }

// dropCatalog omits the name that Flight SQL's clients put before a schema.
func (r *resolver) dropCatalog() {
	if r.peek(0).Name() == "temp" && r.peek(1).Is(".") && isSchema(r.peek(2).Name()) && r.peek(3).Is(".") {
		r.drop(2)
	}
}

// afterTables are the words that may follow a table, and are not its alias.
var afterTables = []string{
	"where", "group", "having", "window", "qualify", "order", "limit", "offset", "fetch", "for", "union", "intersect", "except", "select", "on", "using",
	"join", "inner", "left", "right", "full", "cross", "natural", "semi", "anti", "asof", "positional", "tablesample", "pivot", "unpivot",
}

// putStored replaces the next token, which names a table of stored. The table keeps its name as an alias.
func (r *resolver) putStored(t sqltext.Token) {
	view := `"` + storedPrefix + strings.ReplaceAll(t.Name(), `"`, `""`) + `"`
	hasAlias := r.peek(1).Name() != "" && !has(r.in[1:2], afterTables...)
	if r.beginsSource() && !hasAlias {
		view += " AS " + t.Text
	}
	named := sqltext.Tokens(view)
	named[0].Space = t.Space
	r.out, r.in = append(r.out, named...), r.in[1:]
}

// followClauses notes where the lists of tables begin and end.
func (r *resolver) followClauses(t sqltext.Token) {
	level := len(r.inFrom) - 1
	switch {
	case t.Is("("), t.Is("["), t.Is("{"):
		r.inFrom = append(r.inFrom, r.beginsSource())
	case (t.Is(")") || t.Is("]") || t.Is("}")) && level > 0:
		r.inFrom = r.inFrom[:level]
	case t.Is("from"):
		r.inFrom[level] = r.inFrom[level] || !r.follows("distinct")
	case has([]sqltext.Token{t}, "select", "values", "where", "group", "having", "window", "qualify", "order", "limit", "with"):
		r.inFrom[level] = false
	}
}

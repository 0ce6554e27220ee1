package pgserver

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/dictionary"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
)

// catalogSchema is the schema of the views and macros in catalog.sql.
const catalogSchema = "postgres"

//go:embed catalog.sql
var catalogSQL string

// emptyCatalogs lists the system catalogs that are always empty here, with their columns.
//
//go:embed empty.txt
var emptyCatalogs string

// catalog lists what the emulated system catalogs contain.
type catalog struct {
	names map[string]string // qualified names of views and macros, by name
	views map[string]bool
	// tableFunctions are the functions that DuckDB accepts in FROM.
	tableFunctions map[string]bool
}

var definition = regexp.MustCompile(`(?m)^CREATE (?:OR REPLACE )?(VIEW|MACRO) (` + catalogSchema + `\.(\w+))`)

func defineCatalog(ctx context.Context, engine *query.Engine) (*catalog, error) {
	// A server of one cluster does not start unless it can read it.
	state, err := engine.Pin(ctx)
	if err != nil {
		return nil, err
	}
	state.Release()
	script := "CREATE SCHEMA IF NOT EXISTS " + catalogSchema + ";\n" + typeNames() + emptyViews() + filled()
	if err := engine.Define(ctx, script); err != nil {
		return nil, err
	}
	c := &catalog{names: make(map[string]string), views: make(map[string]bool), tableFunctions: make(map[string]bool)}
	for _, m := range definition.FindAllStringSubmatch(script, -1) {
		c.names[m[3]] = m[2]
		if m[1] == "VIEW" {
			c.views[m[3]] = true
		}
	}
	functions, err := engine.TableFunctions(ctx)
	for _, name := range functions {
		c.tableFunctions[name] = true
	}
	return c, err
}

// typeLookup answers the statement with which asyncpg asks about the types of arrays. That statement cannot run as it is.
// It would have BIGINT[] where PostgreSQL has oid[], and asyncpg would ask about that type next, for ever. There are no
// domains, ranges or composite types here, so the elements of arrays are all that the types refer to.
const typeLookup = `SELECT t.oid, 'pg_catalog' AS ns, t.typname AS name, t.typtype::BLOB AS kind, NULL::BIGINT AS basetype, t.typelem AS elemtype,
  t.typdelim::BLOB AS elemdelim, NULL::BIGINT AS range_subtype, NULL::TEXT[] AS attrtypoids, NULL::TEXT[] AS attrnames, 0 AS depth,
  NULL::TEXT AS basetype_name, e.typname AS elemtype_name, NULL::TEXT AS range_subtype_name
FROM pg_type t LEFT JOIN pg_type e ON e.oid = t.typelem WHERE t.oid = ANY($1)`

func isTypeLookup(tokens []sqltext.Token) bool {
	return len(tokens) > 2 && tokens[0].Is("with") && tokens[1].Is("recursive") && tokens[2].Is("typeinfo_tree")
}

// filled returns catalog.sql with its placeholders replaced.
func filled() string {
	var names, settings []string
	for _, t := range tables.All {
		names = append(names, literal(t.Name))
	}
	for _, name := range slices.Sorted(maps.Keys(defaultSettings)) {
		settings = append(settings, "("+literal(name)+", "+literal(defaultSettings[name])+")")
	}
	return strings.NewReplacer(
		"{relations}", query.RelationsSQL, "{stored}", "["+strings.Join(names, ", ")+"]", "{settings}", strings.Join(settings, ", "), "{version}", serverVersion,
		"{dictionary}", literal(dictionaryRows()), "#", "own_"+rand.Text()+"_",
	).Replace(catalogSQL)
}

// dictionaryRows returns a line for each object and column, with tabs between the object's name, the column's name and the text.
func dictionaryRows() string {
	var lines []string
	for _, e := range dictionary.All() {
		name := query.ViewOf(e.Name)
		if e.IsFunction {
			name += "()"
		}
		lines = append(lines, name+"\t\t"+e.Text)
		for column, text := range e.Columns {
			lines = append(lines, name+"\t"+column+"\t"+text)
		}
	}
	return dictionary.Plain(strings.Join(lines, "\n"))
}

// typeNames defines PostgreSQL types that DuckDB does not know as text.
func typeNames() string {
	var b strings.Builder
	for _, name := range []string{"name", "int2vector", "oidvector", "cstring", "xid", "aclitem", "pg_node_tree", "anyarray"} {
		fmt.Fprintf(&b, "CREATE TYPE IF NOT EXISTS %s AS VARCHAR;\n", name)
	}
	return b.String()
}

// emptyViews returns the views that emptyCatalogs describes. The last character of a
// column's name encodes its type: # a number, ? a boolean, @ a list of numbers, * a list
// of texts.
func emptyViews() string {
	types := map[byte]string{'#': "BIGINT", '?': "BOOLEAN", '@': "BIGINT[]", '*': "VARCHAR[]"}
	var b strings.Builder
	for line := range strings.Lines(emptyCatalogs) {
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		columns := make([]string, len(fields)-1)
		for i, name := range fields[1:] {
			t, ok := types[name[len(name)-1]]
			if ok {
				name = name[:len(name)-1]
			} else {
				t = "VARCHAR"
			}
			columns[i] = fmt.Sprintf(`NULL::%s AS "%s"`, t, name)
		}
		fmt.Fprintf(&b, "CREATE OR REPLACE VIEW %s.%s AS SELECT %s WHERE false;\n", catalogSchema, fields[0], strings.Join(columns, ", "))
	}
	return b.String()
}

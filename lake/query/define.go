package query

// DuckDB needs a third of a second to define all views of one cluster. So a connection gets only those that its
// statements name, and keeps them until they change.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	createView     = "CREATE OR REPLACE TEMP VIEW "
	createMacro    = "CREATE OR REPLACE TEMP MACRO "
	internalPrefix = "internal_"
)

// definition is the statement that defines a table, a view or a macro.
type definition struct {
	text string
	uses []string // the names that must be defined before
	form string   // the cut.form of its tables, because DuckDB remembers a view's types
	err  error    // if set, there is no text, and a statement that needs the name fails
}

func (d *definition) equals(other *definition) bool {
	return other != nil && d.text == other.text && d.form == other.form
}

// finder returns the definition of a name, or nil if the name is not ours.
type finder func(name string) *definition

// over returns a finder that prefers some definitions.
func over(first map[string]*definition, rest finder) finder {
	return func(name string) *definition {
		if d := first[name]; d != nil {
			return d
		}
		return rest(name)
	}
}

// named is a definition with its name.
type named struct {
	name string
	*definition
}

// outdated returns the definitions that the connection lacks for some names. Each comes after those that it uses.
func (w *window) outdated(names []string, find finder) (lacking []named) {
	visited := make(map[string]bool)
	var visit func(names []string)
	visit = func(names []string) {
		for _, name := range names {
			if visited[name] {
				continue
			}
			visited[name] = true
			d := find(name)
			if d == nil {
				continue
			}
			visit(d.uses)
			if !d.equals(w.defined[name]) {
				lacking = append(lacking, named{name, d})
			}
		}
	}
	visit(names)
	return lacking
}

// define brings the definitions of some names up to date.
func (w *window) define(ctx context.Context, names []string, find finder) error {
	for _, d := range w.outdated(names, find) {
		if d.err != nil {
			return d.err
		}
		if err := w.apply(ctx, d); err != nil {
			return fmt.Errorf("%s: %w", d.name, err)
		}
	}
	return nil
}

func (w *window) apply(ctx context.Context, d named) error {
	delete(w.defined, d.name) // an interrupt leaves it unknown
	if err := w.exec(ctx, unchecked(d.text)); err != nil {
		return err
	}
	w.defined[d.name] = d.definition
	return nil
}

var viewHead = regexp.MustCompile(`^CREATE OR REPLACE (TEMP )?VIEW [\w.]+ AS`)

// unchecked makes DuckDB bind a view only when it is used, because that takes as long as a small query. Other statements stay.
func unchecked(statement string) string {
	head := viewHead.FindString(statement)
	if head == "" {
		return statement
	}
	return strings.TrimSuffix(head, "AS") + "WITH (DEFER_BINDING) AS" + statement[len(head):]
}

// WarmUp reads the clusters and leaves a connection with the table trades, so that a server's first query is quick.
// It reports no error: a query that meets the same one does.
func (e *Engine) WarmUp(ctx context.Context) {
	c, err := e.Connect()
	if err != nil {
		return
	}
	defer c.Close()
	const query = "FROM trades"
	_, err = c.Prepare(ctx, query, nil)
	if err == nil {
		err = c.moveTo(ctx, nil, query)
	}
	if err == nil {
		_ = c.show(ctx, query)
		return
	}
	for _, cl := range e.clusters() {
		cl.absent.Store(false) // it may only be starting
	}
}

// wordsOf returns all that may be one of our names in a text. It includes strings, as in FROM 'trades'.
func wordsOf(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// listingWord matches DuckDB's ways to list tables, columns or functions.
var listingWord = regexp.MustCompile(`^(duckdb_|pg_|sqlite_|pragma|(show|tables|information_schema)$)`)

// computesName reports whether a word is a function that reads a table whose name may be computed.
func computesName(word string) bool {
	return word == "query_table" || word == "histogram" || word == "histogram_values"
}

// lists reports whether a statement with these words may depend on tables that it does not name.
func (e *Engine) lists(words []string) bool {
	return slices.Equal(words, []string{"describe"}) || slices.ContainsFunc(words, func(word string) bool {
		_, isDefinedSo := e.listings.Load(word)
		return isDefinedSo || computesName(word) || listingWord.MatchString(word)
	})
}

// everything is a statement for which a window defines all names.
const everything = "SHOW TABLES"

// Define runs statements that define schemas, views and macros for all sessions and
// connections. Each statement ends with a semicolon at the end of a line. Define does not
// check them: they must not come from users.
func (e *Engine) Define(ctx context.Context, script string) error {
	c, err := e.connectBare()
	if err != nil {
		return err
	}
	defer c.disconnect()
	if err := c.execute(ctx, "BEGIN"); err != nil { // each commit syncs a file
		return err
	}
	for statement := range strings.SplitSeq(script, ";\n") {
		if strings.TrimSpace(statement) == "" {
			continue
		}
		if err := c.execute(ctx, statement); err != nil {
			return fmt.Errorf("%.60s …: %w", strings.TrimSpace(statement), err)
		}
		name, text := nameOf(statement)
		if name != "" && e.lists(wordsOf(text)) {
			e.listings.Store(strings.ToLower(name), true)
		}
	}
	return c.execute(ctx, "COMMIT")
}

var definedName = regexp.MustCompile(`(?im)^CREATE [A-Z ]*?(?:VIEW|MACRO) (?:\w+\.)?(\w+)`)

// nameOf returns the view or macro that a statement defines, or "", and the statement without the comments before it.
func nameOf(statement string) (name, text string) {
	at := definedName.FindStringSubmatchIndex(statement)
	if at == nil {
		return "", ""
	}
	return statement[at[2]:at[3]], statement[at[0]:]
}

// TableFunctions returns the names of the functions that can stand in FROM.
func (e *Engine) TableFunctions(ctx context.Context) ([]string, error) {
	var all string
	err := e.db.QueryRowContext(ctx, "SELECT string_agg(DISTINCT function_name, ' ') FROM duckdb_functions() WHERE function_type LIKE 'table%'").Scan(&all)
	names := strings.Fields(all)
	for name := range viewMacros {
		names = append(names, name)
	}
	return names, err
}

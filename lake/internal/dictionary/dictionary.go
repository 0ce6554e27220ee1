// Package dictionary says what each table, column and function of SQL means. The servers' catalogs and the tables of
// docs/reference/sql.md come from dictionary.txt.
package dictionary

import (
	"cmp"
	_ "embed"
	"maps"
	"strings"
	"sync"
)

//go:embed dictionary.txt
var source string

// Shared is the name of the entry whose columns every table has, unless it describes them itself.
const Shared = "*"

// Entry describes a table, a view or a function. Its texts are Markdown.
type Entry struct {
	Name       string
	IsFunction bool
	Text       string
	Columns    map[string]string // without those of Shared
}

// All returns the entries in the order of the file. The caller must not change them.
var All = sync.OnceValue(func() (all []Entry) {
	likes := make(map[int]string) // by index
	for line := range strings.Lines(source) {
		head, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch {
		case text == "", line[0] == '#':
		case line[0] == ' ':
			all[len(all)-1].Columns[head] = text
		default:
			head, likes[len(all)], _ = strings.Cut(head, " like ")
			name, isFunction := strings.CutSuffix(head, "()")
			all = append(all, Entry{name, isFunction, text, make(map[string]string)})
		}
	}
	for i, like := range likes {
		for _, other := range all {
			if other.Name == like {
				columns := maps.Clone(other.Columns)
				maps.Copy(columns, all[i].Columns)
				all[i].Columns = columns
			}
		}
	}
	return all
})

// Of returns an entry, which is empty for an unknown name.
func Of(name string) Entry {
	for _, e := range All() {
		if e.Name == name {
			return e
		}
	}
	return Entry{}
}

// In is Of for a table of a schema. The names of public stand alone.
func In(schema, table string) Entry { return Of(strings.TrimPrefix(schema+"."+table, "public.")) }

// Column returns the text of a column, or "".
func (e Entry) Column(name string) string { return cmp.Or(e.Columns[name], Of(Shared).Columns[name]) }

// Plain returns a text without Markdown.
func Plain(text string) string { return strings.ReplaceAll(text, "`", "") }

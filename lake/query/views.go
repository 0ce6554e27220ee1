package query

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// These macros give a script the window's key for the cluster, and the type of its prices.
const keyMacro, shownMacro = "internal_key", "shown"

// lotMacro returns the lot of an instrument; see foreign.sql.
const lotMacro = "internal_lot"

// names returns the names of a cut's tables, views and macros, without the cluster's prefix.
func (c *cut) names() []string {
	names := slices.Sorted(maps.Keys(c.script))
	for _, t := range tables.All {
		names = append(names, storedName(t))
	}
	return names
}

// finder returns the finder of the names of some cuts.
func (w *window) finder(cuts ...*cut) finder {
	beside := make([]finder, len(cuts))
	for i, c := range cuts {
		beside[i] = c.finderBeside(cuts)
	}
	return func(name string) *definition {
		for i, c := range cuts {
			if d := beside[i](name); d != nil {
				return d
			}
			if d := w.definitionIn(c, name); d != nil {
				return d
			}
		}
		return nil
	}
}

func (w *window) definitionIn(c *cut, name string) *definition {
	own, found := strings.CutPrefix(name, c.of.prefix)
	switch {
	case !found:
		return nil
	case own == keyMacro:
		return &definition{text: createMacro + name + "() AS " + quote(w.keyOf(c))}
	case own == lotMacro && c.lots.err != nil && c.through > 0: // views call it within try(), which would hide its error
		return &definition{err: unreadableLots(c.lots.err)}
	case own == shownMacro:
		return &definition{text: fmt.Sprintf("%s(price) AS CAST(price AS DECIMAL(38, %d))", createMacro+name, c.facts.priceDecimals())}
	}
	if compiled, found := c.script[own]; found {
		d := compiled()
		d.form = c.form
		return &d
	}
	for _, t := range tables.All {
		if storedName(t) == own {
			return w.table(t, c)
		}
	}
	return nil
}

// table returns the definition of a table.
func (w *window) table(t *tables.Table, c *cut) *definition {
	as := func(rows string) string { return createView + c.of.prefix + storedName(t) + " AS " + rows }
	if err := c.of.checkLive(c.liveFiles(t)); err != nil {
		return &definition{err: unreadable(t, err)}
	}
	selectFrom, rows := "SELECT "+c.shownColumns(t, w.keyOf(c))+" FROM ", w.rowsOf(t, c)
	if rows == "" {
		return &definition{text: as(selectFrom + "(" + noRows(c.storedColumns(t)) + ")")}
	}
	return &definition{text: as(selectFrom + rows), form: c.form}
}

// withoutRows returns a cut with the same columns.
func (c *cut) withoutRows() *cut {
	return &cut{of: c.of, money: c.money, wide: c.wide, facts: c.facts, lots: c.lots, ids: c.ids, form: c.form, script: c.script}
}

func unreadable(t *tables.Table, why error) error {
	return fmt.Errorf("table %s can not be read: %w", t.Name, why)
}

// rowsOf returns the stored rows of a table, for FROM: from the lake's files up to
// c.complete, from the shards after it. It returns "" if there is no file.
func (w *window) rowsOf(t *tables.Table, c *cut) string {
	lake := c.few[t]
	switch {
	case len(c.lake[t].Manifests) == 0 && len(c.liveFiles(t)) == 0:
		return ""
	case w.selects(), !c.areFewWhole(t):
		return fmt.Sprintf("query(%s(%s, %s))", rowsFunction, quote(t.Name), quote(w.keyOf(c)))
	}
	return "(" + c.rowsInPlace(t, c.storedColumns(t), placed{lake: lake, live: c.liveFiles(t)}) + ")"
}

// placed is the files of a table that DuckDB's own reader gets: those of a lake in a directory, and those with rows from the shards.
// They go into one call, because DuckDB reads all columns of a union before it applies a limit.
type placed struct {
	lake        []warehouse.File
	live        []*ownFile
	isLiveFirst bool // the query wants the newest rows
}

// rowsInPlace returns the query for at least one file. It ends with a condition.
func (c *cut) rowsInPlace(t *tables.Table, columns []Column, p placed) string {
	live, overlaps := make([]string, len(p.live)), slices.ContainsFunc(p.lake, func(f warehouse.File) bool { return f.Last > c.complete })
	for i, f := range p.live {
		live[i], overlaps = f.path, overlaps || f.after < c.complete
	}
	paths, isOfLake := slices.Concat(c.of.paths(p.lake), live), fmt.Sprint("file_index < ", len(p.lake))
	if p.isLiveFirst {
		paths, isOfLake = slices.Concat(live, c.of.paths(p.lake)), fmt.Sprint("file_index >= ", len(live))
	}
	counts := "true"
	switch {
	case len(live) == 0:
		counts = fmt.Sprint("global_seq <= ", c.complete)
	case overlaps:
		counts = fmt.Sprintf("(%s) = (global_seq <= %d)", isOfLake, c.complete)
	}
	if c.hidesImport {
		counts += fmt.Sprint(" AND global_seq <= ", c.through)
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE %s", nameList(namesOf(columns)), c.readParquet(t, columns, paths, p.lake), counts)
}

// readParquet returns the call that reads some columns of a table's files. DuckDB takes the first file's columns for all,
// unless it is told others. It must be told if the table is wide, or has got a column after one of the lake's files was written.
func (c *cut) readParquet(t *tables.Table, columns []Column, paths []string, lake []warehouse.File) string {
	newest := slices.MaxFunc(columns, func(a, b Column) int { return cmp.Compare(t.FieldID(a.Name), t.FieldID(b.Name)) })
	call := "read_parquet(" + list(paths) + ", hive_partitioning = false"
	if !c.wide[t] && !slices.ContainsFunc(lake, func(f warehouse.File) bool { return !f.Stores(newest.Name) }) {
		return call + ")"
	}
	described := make([]string, len(columns))
	for i, column := range columns {
		described[i] = fmt.Sprintf("%s: {name: %[1]s, type: %s, default_value: NULL}", quote(column.Name), quote(column.Type.String()))
	}
	return call + ", schema = MAP {" + strings.Join(described, ", ") + "})"
}

func namesOf(columns []Column) []string {
	names := make([]string, len(columns))
	for i, column := range columns {
		names[i] = column.Name
	}
	return names
}

// nameList returns a select list.
func nameList(names []string) string { return `"` + strings.Join(names, `", "`) + `"` }

func (c *cut) liveFiles(t *tables.Table) []*ownFile {
	return slices.DeleteFunc(slices.Clone(c.live), func(f *ownFile) bool { return f.table != t })
}

// noRows returns a query with some columns and no rows. The optimizer removes joins with it.
func noRows(columns []Column) string {
	var nulls []string
	for _, column := range columns {
		nulls = append(nulls, fmt.Sprintf(`NULL::%s AS "%s"`, column.Type, column.Name))
	}
	return "SELECT " + strings.Join(nulls, ", ") + " WHERE false"
}

func (cl *cluster) paths(files []warehouse.File) []string {
	paths := make([]string, len(files))
	for i := range files {
		paths[i] = cl.pathOf(&files[i])
	}
	return paths
}

func list(paths []string) string {
	quoted := make([]string, len(paths))
	for i, p := range paths {
		quoted[i] = quote(p)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

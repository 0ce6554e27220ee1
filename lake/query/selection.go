package query

// Before a statement runs over a large or remote lake, it is planned once, to select the files that it needs. The tables
// are then defined by rowsFunction, which DuckDB calls each time that it binds one.

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// In a directory whose tables have at most so many files and rows, a look at all of them is cheaper than a plan.
const (
	fewFiles = 12
	fewRows  = 1 << 16
)

// selects reports whether the connection's statements select their files.
func (w *window) selects() bool {
	return w.seesRemote() || slices.ContainsFunc(w.seen, (*cut).isLarge)
}

// mayReadRows reports whether a query names a table, a view or a function over them. Others are not worth a plan.
func mayReadRows(query string) bool {
	words := wordsOf(query)
	return len(relationsIn(words)) > 0 || slices.ContainsFunc(words, computesName)
}

func (c *cut) isLarge() bool {
	for _, files := range c.lake {
		if len(files) > fewFiles || rowsIn(files) > fewRows {
			return true
		}
	}
	return false
}

func rowsIn(files []warehouse.File) (n int64) {
	for i := range files {
		n += files[i].Rows
	}
	return n
}

// selection is the part of a table that a statement needs.
type selection struct {
	files []warehouse.File
	// Two conditions that each needed row meets. They are empty for all rows.
	where, times string
}

func selectionOf(files []warehouse.File, c prune.Condition) selection {
	s := selection{where: c.SQL}
	first, last, timed := timesIn(files)
	if timed {
		low, high := c.Times(first, last)
		if low > first || high < last {
			s.times = fmt.Sprintf(`"time" BETWEEN make_timestamptz(%d::BIGINT) AND make_timestamptz(%d::BIGINT)`, low, high)
		}
		first, last = low, high
	}
	for i := range files {
		low, high, _ := files[i].Range("time")
		isOutside := high < first || low > last
		if timed && isOutside { // quicker than Excludes
			continue
		}
		if !c.Excludes(&files[i]) {
			s.files = append(s.files, files[i])
		}
	}
	return s
}

// timesIn bounds the column time of some files.
func timesIn(files []warehouse.File) (first, last int64, known bool) {
	first, last = math.MaxInt64, math.MinInt64
	for i := range files {
		low, high, timed := files[i].Range("time")
		if !timed {
			return 0, 0, false
		}
		first, last = min(first, low), max(last, high)
	}
	return first, last, len(files) > 0
}

// selectFiles tells the connection's readings what a query needs. A search for a text waits for the first plan, and so
// looks only beside the events that the other conditions leave. What it finds can exclude more files, in a second plan.
func (w *window) selectFiles(ctx context.Context, query string) error {
	if inner, ok := explained(query); ok {
		query = inner
	}
	readings := w.resetReadings(ctx, true)
	if err := w.narrow(ctx, query, readings); err != nil {
		return err
	}
	again := false
	for _, r := range readings {
		first, last, severalFiles := r.eventsNeeded()
		isAsked := r.searches.allow(first, last)
		if isAsked && severalFiles {
			again = true
		}
	}
	if again {
		if err := w.narrow(ctx, query, readings); err != nil {
			return err
		}
	}
	for _, r := range readings {
		r.planning = false
	}
	return nil
}

// narrow plans a query, and sets reading.needed.
func (w *window) narrow(ctx context.Context, query string, readings []*reading) error {
	plan, err := w.plan(ctx, query)
	if err != nil {
		return err
	}
	conditions := prune.Read([]byte(plan), standIn, prune.Context{Zone: w.zone, Rising: w.engine.rising})
	for _, r := range readings {
		r.needed = make(map[*tables.Table]selection)
		for t, files := range r.cut.lake {
			if c, isRead := conditions[r.cut.of.prefix+t.Name]; isRead || conditions == nil {
				r.needed[t] = selectionOf(files, c)
			}
		}
	}
	return nil
}

// textless are the tables that are joined to events, and whose own rows have no texts.
var textless = []*tables.Table{tables.TermsTable, tables.OrderNames, tables.PriceUnits}

// eventsNeeded bounds the global_seq of the lake's events that a statement needs, and says whether one table has them in several files.
func (r *reading) eventsNeeded() (first, last uint64, severalFiles bool) {
	first = r.cut.complete + 1
	for t, s := range r.needed {
		if slices.Contains(textless, t) {
			continue
		}
		severalFiles = severalFiles || len(s.files) > 1
		for i := range s.files {
			first, last = min(first, s.files[i].First), max(last, s.files[i].Last)
		}
	}
	return first, min(last, r.cut.complete), severalFiles
}

// rowsFunction(table, key of a window) returns the query for the table's rows in the window's statement.
const rowsFunction = "internal_rows_query"

func (e *Engine) rowsQueries(arguments []Vector, rows int, out bindings.Vector) error {
	names, keys, results := &arguments[0], &arguments[1], writable(out)
	for row := range rows {
		if names.Null(row) || keys.Null(row) {
			results.setNull(row)
			continue
		}
		key := string(keys.Bytes(row))
		s, err := e.source(string(names.Bytes(row)), key)
		if err != nil {
			return err
		}
		bindings.VectorAssignStringElement(out, bindings.IdxT(row), s.query(key))
	}
	return nil
}

// query is the result of rowsFunction. DuckDB's own reader gets the selected files of a directory, because it can also
// skip rows for joins and limits. scanFunction serves the other cases: it opens no file until rows are wanted.
func (s *source) query(key string) string {
	c, t := s.reading.cut, s.table
	if s.reading.planning {
		return s.standIn()
	}
	_, isSelected := s.reading.needed[t]
	if !isSelected || !s.isInPlace() {
		return c.withLiveRows(t, fmt.Sprintf("FROM %s(%s, %s)", scanFunction, quote(t.Name), quote(key)))
	}
	rows := c.rowsInPlace(t, s.files)
	if s.times != "" {
		rows += " AND " + s.times
	}
	if c.wide[t] { // the selected files may all have the narrow type
		rows += " UNION ALL " + c.noRows(t)
	}
	return c.withLiveRows(t, rows)
}

// isInPlace reports whether files are selected, and all of them are in the lake's directory.
func (s *source) isInPlace() bool {
	cl := s.reading.cut.of
	if cl.remote || len(s.files) == 0 {
		return false
	}
	return !slices.ContainsFunc(cl.paths(s.files), func(path string) bool {
		_, err := os.Stat(path)
		return err != nil
	})
}

// standIn takes the place of a table's rows while a query is planned, because DuckDB cannot write out a plan with
// read_parquet or scanFunction. The optimizer assumes nothing about its values.
const standIn = "repeat_row"

func (s *source) standIn() string {
	var nulls, names strings.Builder
	for _, column := range s.columns {
		fmt.Fprintf(&nulls, ", NULL::%s", column.Type)
		fmt.Fprintf(&names, `, "%s"`, column.Name)
	}
	table := quote(s.reading.cut.of.prefix + s.table.Name)
	return fmt.Sprintf("SELECT * EXCLUDE (source) FROM %s(%s%s, num_rows := 1000000000) t(source%s)", standIn, table, &nulls, &names)
}

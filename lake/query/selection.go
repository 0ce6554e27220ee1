package query

// Before a statement runs over a large or remote lake, it is planned once, to select the files that it needs. The tables
// are then defined by rowsFunction, which DuckDB calls each time that it binds one.

import (
	"cmp"
	"context"
	"fmt"
	"math"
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
	return w.seesRemote() || slices.ContainsFunc(w.seen, func(c *cut) bool { return c.isLarge || c.lots.anyUnfinished })
}

// mayReadRows reports whether a query names a table, a view or a function over them. Others are not worth a plan.
func mayReadRows(query string) bool {
	words := wordsOf(query)
	return len(relationsIn(words)) > 0 || slices.ContainsFunc(words, computesName)
}

// narrowingWords are those without which a statement has no condition and no limit.
var narrowingWords = []string{"where", "having", "qualify", "join", "limit", "fetch"}

// wholeViews have no conditions of their own that could exclude a file.
var wholeViews = []string{"trades", "fills", "bars", "daily_bars", "account_updates", "terms", "trading_states", "settlements", "other_events"}

// readsAllRows reports whether a query needs all files of its tables, so that a plan would be in vain.
func readsAllRows(query string) bool {
	words := wordsOf(query)
	for name := range relationsIn(words) {
		if !strings.HasPrefix(name, storedPrefix) && !slices.Contains(wholeViews, strings.TrimPrefix(name, constantPrefix)) {
			return false
		}
	}
	return !slices.ContainsFunc(words, func(word string) bool { return slices.Contains(narrowingWords, word) })
}

func (e *Engine) isLarge(index warehouse.Index) bool {
	files, rows, _ := index.Totals()
	return files > e.fewFiles || rows > fewRows
}

// selection is the part of a table that a statement needs.
type selection struct {
	// DuckDB's own reader gets the finished files of a directory, because it can also skip rows for joins and limits.
	// scanFunction serves the others: it opens no file until rows are wanted.
	inPlace placed
	scanned []warehouse.File
	// The scan also reads the files of rest that are needed.
	rest   warehouse.Manifests
	needed *filter
	// Two conditions that each needed row meets. They are empty for all rows.
	where, times string
	// isWhereHidden means that DuckDB cannot derive where from the statement, so that its reader must be told.
	isWhereHidden bool
}

// selectionOf returns the part of a table that a condition leaves.
func (r *reading) selectionOf(t *tables.Table, c prune.Condition) selection {
	times := ""
	first, last, timed := timesIn(r.cut.lake[t].Manifests)
	if timed {
		for _, f := range r.cut.liveFiles(t) {
			first, last = min(first, f.earliest), max(last, f.latest)
		}
		low, high := c.Times(first, last)
		if low > first || high < last {
			times = fmt.Sprintf(`"time" BETWEEN make_timestamptz(%d::BIGINT) AND make_timestamptz(%d::BIGINT)`, low, high)
		}
		first, last = low, high
	}
	needed := byBounds(func(f *warehouse.File) bool {
		low, high, _ := f.Range("time")
		isOutside := timed && (high < first || low > last) // quicker than Excludes
		return !isOutside && !c.Excludes(shownBounds{f, r.cut})
	})
	needed.byContent = func(f *warehouse.File) bool {
		probed := &probedFile{shownBounds: shownBounds{f, r.cut}, ctx: r.ctx}
		defer probed.close()
		return !c.Excludes(probed)
	}
	s := r.choose(t, needed, c.Top)
	s.where, s.times, s.isWhereHidden = c.SQL, times, c.IsHidden && c.SQL != ""
	s.inPlace.live = slices.DeleteFunc(s.inPlace.live, func(f *ownFile) bool { return timed && (f.latest < first || f.earliest > last) })
	return s
}

// timesIn bounds the column time of a table.
func timesIn(manifests warehouse.Manifests) (first, last int64, known bool) {
	first, last = math.MaxInt64, math.MinInt64
	for _, m := range manifests {
		low, high, timed := m.Range("time")
		if !timed {
			return 0, 0, false
		}
		first, last = min(first, low), max(last, high)
	}
	return first, last, len(manifests) > 0
}

// selectFiles plans a query, and tells the connection's readings what it needs.
func (w *window) selectFiles(ctx context.Context, query string) error {
	if inner, ok := explained(query); ok {
		query = inner
	}
	readings := w.resetReadings(ctx, true)
	plan, err := w.plan(ctx, query)
	if err != nil {
		return err
	}
	conditions := prune.Read([]byte(plan), standIn, prune.Context{Zone: w.zone, Rising: w.engine.rising, AnyBusted: w.engine.anyBusted, Labelled: w.engine.labelled})
	for _, r := range readings {
		r.needed, r.planning = make(map[*tables.Table]selection), false
		for t := range r.cut.lake {
			c, isRead := conditions[r.cut.of.prefix+t.Name]
			if isRead || conditions == nil {
				r.needed[t] = r.selectionOf(t, c)
			}
		}
	}
	return nil
}

// place gives DuckDB's own reader the files of a selection that it can read. A damaged file is left to scanFunction,
// which names it.
func (r *reading) place(s selection) selection {
	files := s.scanned
	s.scanned = nil
	isWhole := r.cut.of.checkAhead(r.ctx, files)
	for i, f := range files {
		needsJoin := !r.underived && r.cut.isUnfinished(&f)
		if needsJoin || !isWhole[i] {
			s.scanned = append(s.scanned, f)
		} else {
			s.inPlace.lake = append(s.inPlace.lake, f)
		}
	}
	return s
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

// query is the result of rowsFunction.
func (s *source) query(key string) string {
	c, t := s.reading.cut, s.table
	if s.reading.planning {
		return s.standIn()
	}
	var parts []string
	if len(s.scanned) > 0 || len(s.rest) > 0 {
		parts = append(parts, fmt.Sprintf("FROM %s(%s, %s)", scanFunction, quote(t.Name), quote(key)))
	}
	if len(s.inPlace.lake) > 0 || len(s.inPlace.live) > 0 {
		rows := c.rowsInPlace(t, s.columns, s.inPlace) + " AND " + cmp.Or(s.times, "true")
		if s.isWhereHidden {
			rows += " AND (" + s.where + ")"
		}
		at := len(parts)
		if len(s.inPlace.lake) > 0 || s.inPlace.isLiveFirst {
			at = 0
		}
		parts = slices.Insert(parts, at, rows)
	}
	return cmp.Or(strings.Join(parts, " UNION ALL "), noRows(s.columns))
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
	return fmt.Sprintf("FROM %s(%s%s, num_rows := 1000000000) t(source%s)", standIn, table, &nulls, &names)
}

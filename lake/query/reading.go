package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// reading is what a connection's statement reads of one cluster. The SQL functions that are written in Go find it by window.keyOf.
type reading struct {
	ctx      context.Context
	cut      *cut
	needed   map[*tables.Table]selection // of a remote lake; a missing table is needed whole
	planning bool                        // the statement is only planned; see standIn

	searches  searches
	stretches stretches

	*progress
}

// resetReadings begins a statement's reading of each cut that the connection sees.
func (w *window) resetReadings(ctx context.Context, planning bool) {
	w.progress.rows.Store(0)
	w.progress.rowsDone.Store(0)
	for _, c := range w.seen {
		w.engine.readings.Store(w.keyOf(c), &reading{ctx: ctx, cut: c, planning: planning, progress: w.progress})
	}
}

// selection is the part of a table that a statement needs.
type selection struct {
	files []warehouse.File
	where string // empty for all rows
}

func (r *reading) selected(t *tables.Table) selection {
	if s, ok := r.needed[t]; ok {
		return s
	}
	return selection{files: r.cut.lake[t]}
}

func (e *Engine) readingOf(key string) (*reading, error) {
	if r, ok := e.readings.Load(key); ok {
		return r.(*reading), nil
	}
	return nil, errors.New("this function serves only the tables and views")
}

// standIn takes the place of a table's rows while begin plans a query, because DuckDB cannot write out a plan with
// read_parquet or scanFunction. The optimizer assumes nothing about its values.
const standIn = "repeat_row"

// withStandIn adds standIn to the query for a table's rows. The optimizer keeps one of the two.
func (w *window) withStandIn(t *tables.Table, c *cut, rows string) string {
	var nulls, names strings.Builder
	for _, column := range c.storedColumns(t) {
		fmt.Fprintf(&nulls, ", NULL::%s", column.Type)
		fmt.Fprintf(&names, `, "%s"`, column.Name)
	}
	table, key := quote(c.of.prefix+t.Name), quote(w.keyOf(c))
	return fmt.Sprintf("SELECT * FROM (%s) WHERE NOT internal_planning(%s) UNION ALL ", rows, key) +
		fmt.Sprintf("SELECT * EXCLUDE (source) FROM %s(%s%s, num_rows := 1000000000) t(source%s) WHERE internal_planning(%s)", standIn, table, &nulls, &names, key)
}

// begin selects the files of a remote lake that a query needs. The caller then runs the query with ctx, and calls end
// when it is over.
func (w *window) begin(ctx context.Context, query string, args ...*string) (end func(), err error) {
	e := w.engine
	if !w.seesRemote() {
		return func() {}, nil
	}
	// Within a transaction, now() is the same in the plan and in the query.
	always := context.WithoutCancel(ctx)
	end = func() { _ = w.exec(always, "ROLLBACK") } // it fails if the transaction has not begun
	var plan string
	if err = w.exec(always, "BEGIN; SET SESSION "+freshTypes+" = true"); err == nil {
		plan, err = w.plan(ctx, withValues(query, args))
	}
	if err != nil {
		end() // a transaction that has failed takes no SET
	}
	if err = cmp.Or(err, w.exec(always, "SET SESSION "+freshTypes+" = false")); err != nil {
		end()
		return nil, err
	}
	conditions := prune.Read([]byte(plan), standIn, prune.Context{Zone: w.zone, Rising: e.rising})
	for _, seen := range w.seen {
		r := &reading{ctx: ctx, cut: seen, progress: w.progress, needed: make(map[*tables.Table]selection)}
		for t, files := range seen.lake {
			if c, ok := conditions[seen.of.prefix+t.Name]; ok {
				r.needed[t] = selection{slices.DeleteFunc(slices.Clone(files), func(f warehouse.File) bool { return c.Excludes(&f) }), c.SQL}
			}
		}
		e.readings.Store(w.keyOf(seen), r)
	}
	return end, nil
}

// freshTypes is a setting that makes DuckDB derive a plan's types again after each step of the optimizer. Without it,
// json_serialize_plan checks some plans against outdated types, and fails.
const freshTypes = "debug_verify_column_bindings"

// plan returns a query's optimized plan as JSON, or DuckDB's reason for having none.
func (w *window) plan(ctx context.Context, query string) (string, error) {
	w.resetReadings(ctx, true)
	defer w.resetReadings(ctx, false)
	return w.text(ctx, "SELECT json_serialize_plan($1::VARCHAR, optimize := true, skip_null := true)::VARCHAR", query)
}

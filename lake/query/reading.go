package query

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
)

// reading is what a connection's statement reads of one cluster. The SQL functions that are written in Go find it by window.keyOf.
type reading struct {
	ctx      context.Context
	cut      *cut
	needed   map[*tables.Table]selection // see selectFiles; a missing table is needed whole
	needsAll bool                        // the statement was not planned; needed gets each table when DuckDB binds it
	planning bool                        // the statement is only planned; see standIn
	// underived leaves out the derived columns, and so lets DuckDB read finished and unfinished files together.
	underived bool
	chosen    chosen
	recalling *recalling

	*progress
}

// resetReadings begins a statement's reading of each cut that the connection sees.
func (w *window) resetReadings(ctx context.Context, planning bool) (readings []*reading) {
	w.progress.rows.Store(0)
	w.progress.rowsDone.Store(0)
	for _, c := range w.seen {
		r := &reading{ctx: ctx, cut: c, planning: planning, recalling: w.recalling, progress: w.progress}
		w.engine.readings.Store(w.keyOf(c), r)
		readings = append(readings, r)
	}
	return readings
}

func (r *reading) selected(t *tables.Table) selection {
	if s, ok := r.needed[t]; ok {
		return s
	}
	if r.needsAll {
		r.needed[t] = r.choose(t, nil, prune.Top{})
		return r.needed[t]
	}
	return selection{inPlace: placed{live: r.cut.liveFiles(t)}, rest: r.cut.lake[t].Manifests}
}

func (e *Engine) readingOf(key string) (*reading, error) {
	if r, ok := e.readings.Load(key); ok {
		return r.(*reading), nil
	}
	return nil, errors.New("this function serves only the tables and views")
}

// readingIn is readingOf for the argument of an SQL function, which is the same in all rows.
func (e *Engine) readingIn(keys *Vector, rows int) (*reading, error) {
	if rows == 0 || keys.Null(0) {
		return e.readingOf("")
	}
	return e.readingOf(string(keys.Bytes(0)))
}

// begin selects the files that a query needs. The caller then runs the query with ctx, and calls end
// when it is over.
func (w *window) begin(ctx context.Context, query string, args ...*string) (end func(), err error) {
	if !w.selects() || !mayReadRows(query) {
		return func() {}, nil
	}
	if readsAllRows(query) {
		for _, r := range w.resetReadings(ctx, false) {
			r.needed, r.needsAll = make(map[*tables.Table]selection), true
		}
		return func() { w.resetReadings(context.WithoutCancel(ctx), false) }, nil
	}
	return w.beginPlanned(ctx, withValues(query, args))
}

// beginPlanned is begin for a query that is worth a plan.
func (w *window) beginPlanned(ctx context.Context, query string) (end func(), err error) {
	always := context.WithoutCancel(ctx)
	// Within a transaction, now() is the same in the plan and in the query.
	end = func() {
		_ = w.exec(always, "ROLLBACK") // it fails if the transaction has not begun
		w.resetReadings(always, false) // the next statement is described without these files
	}
	if err = w.exec(always, "BEGIN"); err == nil {
		err = w.selectFiles(ctx, query)
	}
	if err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// freshTypes is a setting that makes DuckDB derive a plan's types again after each step of the optimizer. Without it,
// json_serialize_plan checks some plans against outdated types, and fails. With it, a plan takes half as long again.
const freshTypes = "debug_verify_column_bindings"

// plan returns a query's optimized plan as JSON, or DuckDB's reason for having none.
func (w *window) plan(ctx context.Context, query string) (string, error) {
	// This thread computes the argument of a table function. For a select list it would spin while another thread works.
	const serialize = "FROM repeat(json_serialize_plan($1::VARCHAR, optimize := true, skip_null := true)::VARCHAR, 1)"
	plan, err := w.text(ctx, serialize, query)
	if err != nil || !strings.HasPrefix(plan, `{"error":true`) {
		return plan, err
	}
	always := context.WithoutCancel(ctx)
	if err := w.exec(always, "SET SESSION "+freshTypes+" = true"); err != nil {
		return "", err
	}
	plan, err = w.text(ctx, serialize, query)
	if err != nil {
		_ = w.exec(always, "ROLLBACK") // a transaction that has failed takes no SET
	}
	return plan, cmp.Or(err, w.exec(always, "SET SESSION "+freshTypes+" = false"))
}

package query

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// window holds the cut that a connection sees, and defines the connection's tables over it.
type window struct {
	engine *Engine
	exec   func(ctx context.Context, statement string) error                 // runs a statement on the connection
	text   func(ctx context.Context, query, argument string) (string, error) // runs a query whose result is one text
	seen   *cut
	shape  *shape // of the views; nil while they are not defined
	key    string // in Engine.readings; other connections cannot guess it
	zone   *time.Location
}

// refresh makes the connection see the newest cut.
func (w *window) refresh(ctx context.Context) error { return w.moveTo(ctx, nil) }

// moveTo makes the connection see a pinned cut, or the newest if that is nil.
func (w *window) moveTo(ctx context.Context, at *Pinned) error {
	c, err := w.engine.takeAt(ctx, at)
	if err != nil {
		return err
	}
	w.engine.readings.Store(w.key, &reading{ctx: ctx, cut: c})
	if c == w.seen {
		w.engine.release(c)
		return nil
	}
	if err := w.show(ctx, c); err != nil {
		w.engine.release(c)
		return err
	}
	if w.seen != nil {
		w.engine.release(w.seen)
	}
	w.seen = c
	return nil
}

func (w *window) close() {
	w.engine.readings.Delete(w.key)
	if w.seen != nil {
		w.engine.release(w.seen)
	}
}

// show defines the connection's tables and views over a cut.
func (w *window) show(ctx context.Context, c *cut) error {
	shown := fmt.Sprintf("CREATE OR REPLACE TEMP MACRO shown(price) AS CAST(price AS DECIMAL(38, %d))", c.facts.priceDecimals())
	if err := w.exec(ctx, shown); err != nil {
		return err
	}
	if s := c.shape(); w.shape == nil || *w.shape != s {
		w.shape = nil
		if err := w.defineViews(ctx, c); err != nil {
			return err
		}
		w.shape = &s
	}
	for _, t := range tables.All {
		err := w.exec(ctx, w.shape.define(t, w.rowsOf(t, c)))
		if err != nil && ctx.Err() == nil {
			// A damaged file must fail only the queries that read its table.
			message := quote(unreadable(t, reason(w.engine.paths(c.lake[t]), err)).Error())
			empty := w.rowsOf(t, &cut{facts: c.facts})
			err = w.exec(ctx, w.shape.define(t, fmt.Sprintf("SELECT e.* FROM (SELECT 1) LEFT JOIN (%s) e ON false WHERE error(%s) IS NULL", empty, message)))
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	return nil
}

// defineViews defines the views over empty tables. DuckDB checks each definition, and would look at a table's files for
// every mention of it.
func (w *window) defineViews(ctx context.Context, c *cut) error {
	statements := []string{
		"CREATE OR REPLACE TEMP MACRO last_settled(moment) AS internal_settled_seq(moment, " + quote(w.key) + ")",
		"CREATE OR REPLACE TEMP MACRO internal_trading_day(moment) AS internal_settled_day(moment, " + quote(w.key) + ")",
	}
	s := c.shape()
	var extensions []string
	for _, t := range tables.All {
		statements = append(statements, s.define(t, fmt.Sprintf("SELECT %s FROM (%s)", c.shownColumns(t, w.key), c.noRows(t))))
		if s.extends(t) {
			extensions = append(extensions, s.extend(t))
		}
	}
	companions, companionsErr := s.render(companionScript)
	script, err := s.render(viewScript)
	if err := errors.Join(companionsErr, err); err != nil {
		return err
	}
	views, _ := definitions(script)
	return execAll(ctx, w.exec, slices.Concat(statements, s.lookUps(w.key), companions, extensions, views))
}

func unreadable(t *tables.Table, why error) error {
	return fmt.Errorf("table %s can not be read: %w", t.Name, why)
}

// reason says why a table's files cannot be read. DuckDB's error says only that it found
// no files.
func reason(files []string, err error) error {
	for _, path := range files {
		f, openErr := os.Open(path)
		switch {
		case openErr == nil:
			f.Close()
		case errors.Is(openErr, fs.ErrNotExist):
			return fmt.Errorf("%s is missing: %w", path, warehouse.ErrDamaged)
		default:
			return openErr
		}
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	return errors.New(first)
}

// execAll runs several statements.
func execAll(ctx context.Context, exec func(context.Context, string) error, statements []string) error {
	for _, statement := range statements {
		if strings.TrimSpace(statement) == "" {
			continue
		}
		if err := exec(ctx, statement); err != nil {
			return fmt.Errorf("%.60s …: %w", strings.TrimSpace(statement), err)
		}
	}
	return nil
}

// rowsOf returns the query for the rows of a table: from the lake's files up to
// c.complete, from the shards after it.
func (w *window) rowsOf(t *tables.Table, c *cut) string {
	e, lake, live := w.engine, c.lake[t], []string(nil)
	for _, f := range c.live {
		if f.table == t {
			live = append(live, f.path)
		}
	}
	var parts []string
	if len(lake) > 0 && e.remote {
		parts = append(parts, fmt.Sprintf("SELECT * FROM %s(%s, %s)", scanFunction, quote(t.Name), quote(w.key)))
	} else if len(lake) > 0 {
		parts = append(parts, fmt.Sprintf("SELECT * FROM read_parquet(%s, hive_partitioning = false, union_by_name = %t) WHERE global_seq <= %d",
			list(e.paths(lake)), c.wide[t], c.complete))
	}
	if len(live) > 0 {
		parts = append(parts, fmt.Sprintf("SELECT * FROM read_parquet(%s, hive_partitioning = false) WHERE global_seq > %d", list(live), c.complete))
	}
	if len(parts) == 0 {
		parts = []string{c.noRows(t)}
	}
	rows := strings.Join(parts, " UNION ALL ")
	if e.remote {
		rows = w.withStandIn(t, c, rows)
	}
	return fmt.Sprintf("SELECT %s FROM (%s)", c.shownColumns(t, w.key), rows)
}

// noRows returns a query with the stored columns of a table and no rows. The optimizer removes joins with it.
func (c *cut) noRows(t *tables.Table) string {
	var nulls []string
	for _, column := range c.storedColumns(t) {
		nulls = append(nulls, fmt.Sprintf(`NULL::%s AS "%s"`, column.Type, column.Name))
	}
	return "SELECT " + strings.Join(nulls, ", ") + " WHERE false"
}

func (e *Engine) paths(files []warehouse.File) []string {
	paths := make([]string, len(files))
	for i := range files {
		paths[i] = e.pathOf(&files[i])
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

package query

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

//go:embed views.sql
var viewsSQL string

// Each statement of views.sql ends with a semicolon at the end of a line.
var viewStatements, viewParameters = definitions(strings.Split(viewsSQL, ";\n"))

// window holds the cut that a connection sees, and defines the connection's tables over it.
type window struct {
	engine *Engine
	exec   func(ctx context.Context, statement string) error // runs a statement on the connection
	seen   *cut
}

// refresh makes the connection see the newest cut.
func (w *window) refresh(ctx context.Context) error {
	c, err := w.engine.take(ctx)
	if err != nil {
		return err
	}
	if c == w.seen {
		w.engine.release(c)
		return nil
	}
	if err := w.show(ctx, c); err != nil {
		w.engine.release(c)
		return err
	}
	w.close()
	w.seen = c
	return nil
}

func (w *window) close() {
	if w.seen != nil {
		w.engine.release(w.seen)
	}
}

// show defines the connection's tables and views over a cut.
func (w *window) show(ctx context.Context, c *cut) error {
	shown := fmt.Sprintf("CREATE OR REPLACE TEMP MACRO shown(price) AS CAST(price AS DECIMAL(38, %d))", c.decimals)
	if err := w.exec(ctx, shown); err != nil {
		return err
	}
	for _, t := range tables.All {
		err := w.exec(ctx, "CREATE OR REPLACE TEMP VIEW "+t.Name+" AS "+w.engine.rowsOf(t, c))
		if err != nil && ctx.Err() == nil {
			// A damaged file must fail only the queries that read its table.
			message := quote(fmt.Sprintf("table %s can not be read: %v", t.Name, reason(c.lake[t], err)))
			empty := w.engine.rowsOf(t, &cut{decimals: c.decimals})
			err = w.exec(ctx, fmt.Sprintf("CREATE OR REPLACE TEMP VIEW %s AS SELECT e.* FROM (SELECT 1) LEFT JOIN (%s) e ON false WHERE error(%s) IS NULL", t.Name, empty, message))
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	if w.seen != nil {
		return nil
	}
	return execAll(ctx, w.exec, viewStatements)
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

// priceDecimals returns the most decimals that any instrument's prices have. The files
// have room for more.
func (e *Engine) priceDecimals(ctx context.Context, c *cut) (decimals int, err error) {
	all := *c
	all.decimals = tables.PriceDecimals
	query := fmt.Sprintf("SELECT coalesce(max(decimals), %d) FROM (%s)", tables.PriceDecimals, e.rowsOf(tables.TermsTable, &all))
	err = e.db.QueryRowContext(ctx, query).Scan(&decimals)
	return decimals, err
}

// rowsOf returns the query for the rows of a table: from the lake's files up to
// c.complete, from the shards after it.
func (e *Engine) rowsOf(t *tables.Table, c *cut) string {
	lake, live := c.lake[t], []string(nil)
	for _, f := range c.live {
		if f.table == t {
			live = append(live, f.path)
		}
	}
	var parts []string
	if len(lake) > 0 {
		parts = append(parts, fmt.Sprintf("SELECT * FROM read_parquet(%s, hive_partitioning = false) WHERE global_seq <= %d", list(lake), c.complete))
	}
	if len(live) > 0 {
		parts = append(parts, fmt.Sprintf("SELECT * FROM read_parquet(%s, hive_partitioning = false) WHERE global_seq > %d", list(live), c.complete))
	}
	if len(parts) == 0 {
		parts = []string{fmt.Sprintf("SELECT * FROM read_parquet(%s, hive_partitioning = false)", list([]string{e.emptyFile(t)}))}
	}
	columns := "*"
	if prices := t.Prices(); len(prices) > 0 {
		decimals := c.decimals
		if t == tables.Settlements { // final settlement prices have more decimals
			decimals = min(decimals+order.FinalDecimalsMore, tables.PriceDecimals)
		}
		for i, name := range prices {
			prices[i] = fmt.Sprintf("CAST(%s AS DECIMAL(38, %d)) AS %s", name, decimals, name)
		}
		columns = "* REPLACE (" + strings.Join(prices, ", ") + ")"
	}
	return fmt.Sprintf("SELECT %s FROM (%s)", columns, strings.Join(parts, " UNION ALL "))
}

func list(paths []string) string {
	quoted := make([]string, len(paths))
	for i, p := range paths {
		quoted[i] = quote(p)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

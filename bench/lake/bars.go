package lake

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	_ "github.com/duckdb/duckdb-go/v2" // the driver "duckdb"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// barsOf is the query for the bars of a table or a file, in DuckDB.
const barsOf = `SELECT instrument, time_bucket(INTERVAL '1 minute', time) AS minute,
  arg_min(price_ticks, seq) AS open, max(price_ticks) AS high, min(price_ticks) AS low, arg_max(price_ticks, seq) AS close,
  sum(volume)::BIGINT AS volume, sum(price_ticks * volume)::DOUBLE / sum(volume) AS vwap, count(*) AS trades
FROM %s GROUP BY instrument, minute ORDER BY instrument, minute`

// answer summarizes bars, to check that all systems return the same ones.
type answer struct{ bars, volume, trades int64 }

// rows is the interface that the rows of database/sql and pgx share.
type rows interface {
	Next() bool
	Scan(to ...any) error
	Err() error
}

func readBars(r rows) (a answer, err error) {
	for r.Next() {
		var instrument string
		var minute time.Time
		var open, high, low, closing, vwap any
		var volume, trades int64
		if err := r.Scan(&instrument, &minute, &open, &high, &low, &closing, &volume, &vwap, &trades); err != nil {
			return a, err
		}
		a.bars, a.volume, a.trades = a.bars+1, a.volume+volume, a.trades+trades
	}
	return a, r.Err()
}

// compareBars generates the trades and measures how fast each system computes minute bars.
func compareBars(ctx context.Context, b *measure.Bench, day []record.Record, trades int) (err error) {
	dir, remove, err := b.Dir()
	if err != nil {
		return err
	}
	defer remove()
	lake, err := warehouse.Open(ctx, filepath.Join(dir, "lake"), warehouse.Options{})
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(b.Progress, "%s trades go to a lake\n", measure.Number(float64(trades)))
	files, err := makeTrades(ctx, lake, day, trades)
	if err != nil {
		return err
	}
	engine, err := query.Open(query.Config{Lake: lake, Dir: dir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, engine.Close()) }()
	ours, err := engine.Session(ctx)
	if err != nil {
		return err
	}
	defer ours.Close()
	// A session's first query reads the lake's metadata and makes the views.
	first, err := ours.Query(ctx, "FROM bars('1m') LIMIT 0")
	if err != nil {
		return err
	}
	first.Close()
	plain, err := sql.Open("duckdb", "")
	if err != nil {
		return err
	}
	defer plain.Close()
	from := "read_parquet(['" + strings.Join(files, "', '") + "'])"
	same := &agreement{trades: int64(trades)}
	who := []measure.Contestant{
		{
			System: "bars('1m')", Ours: true,
			Note: "lake/query over the trades of one synthetic day, repeated with later times and higher numbers; files are in the page cache, the session has answered a query before, and the processor time is that of this process",
			Run:  same.run(func(ctx context.Context) (*sql.Rows, error) { return ours.Query(ctx, "SELECT * FROM bars('1m')") }),
		},
		{
			System: "DuckDB (floor)", Note: "read_parquet of the same files and GROUP BY: prices stay ticks",
			Run: same.run(func(ctx context.Context) (*sql.Rows, error) {
				return plain.QueryContext(ctx, fmt.Sprintf(barsOf, from))
			}),
		},
	}
	pg, closePG, err := postgresContestant(b, plain, files, same)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closePG()) }()
	c := measure.Case{Name: fmt.Sprintf("minute bars of %s trades", measure.Number(float64(trades))), Unit: "cpu-s", LowerIsBetter: true}
	return b.Compare(ctx, c, append(who, pg)...)
}

// agreement holds the first system's answer, which the others must give as well.
type agreement struct {
	trades int64
	first  answer
}

func (g *agreement) check(a answer) error {
	if g.first == (answer{}) {
		g.first = a
	}
	if a != g.first || a.trades != g.trades {
		return fmt.Errorf("bars %+v of %d trades, but another system's are %+v", a, g.trades, g.first)
	}
	return nil
}

// run measures a query in this process.
func (g *agreement) run(ask func(context.Context) (*sql.Rows, error)) func(context.Context) (measure.Sample, error) {
	return func(ctx context.Context) (measure.Sample, error) {
		var a answer
		processor, elapsed, err := spend(func() error {
			r, err := ask(ctx)
			if err != nil {
				return err
			}
			defer r.Close()
			a, err = readBars(r)
			return err
		})
		if err != nil {
			return measure.Sample{}, err
		}
		return measure.Sample{Value: processor, More: map[string]float64{"elapsed s": elapsed}}, g.check(a)
	}
}

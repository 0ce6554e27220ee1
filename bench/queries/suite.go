// Package queries measures everyday queries on a spot venue's trades, beside DuckDB on one Parquet file of the same rows.
package queries

import (
	"context"
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

const (
	days          = 100
	tradesPerDay  = 10_000
	quickPerDay   = 100
	wholeTrade    = "instrument, price, quantity, trade_id, maker_order_id, taker_order_id, maker_account, taker_account, " + feeColumns
	feeColumns    = "maker_fee_asset, maker_fee, taker_fee_asset, taker_fee"
	onTheFirstDay = "time >= '2020-09-14' and time < '2020-09-15'"
)

// everyday has the queries. The words in capitals stand for what the first trade has.
var everyday = []struct{ name, text string }{
	{"the newest 100", "select " + wholeTrade + " from trades order by time desc limit 100"},
	{"last prices", "select instrument, arg_max(price, time) from trades group by 1 order by 1"},
	{"a trade by its id", "select " + wholeTrade + " from trades where trade_id = 'TRADE'"},
	{"an order's fills", "select " + wholeTrade + " from trades where maker_order_id = 'ORDER' or taker_order_id = 'ORDER'"},
	{"an account's fills", "select trade_id, price from trades where maker_account = 'ACCOUNT' or taker_account = 'ACCOUNT' order by time"},
	{"a day's fees", "select taker_fee_asset, sum(taker_fee) from trades where " + onTheFirstDay + " group by 1"},
	{"a day's top accounts", "select taker_account, sum(quantity) from trades where " + onTheFirstDay + " group by 1 order by 2 desc, 1 limit 10"},
	{"a day's hourly bars", "select arg_min(price, time), max(price), min(price), arg_max(price, time), sum(quantity) from trades " +
		"where instrument = 'INSTRUMENT' and " + onTheFirstDay + " group by hour(time) order by hour(time)"},
	{"VWAPs", "select instrument, round(sum(price * quantity) / sum(quantity), 2)::float8 from trades group by 1 order by 1"},
}

// Suite returns the suite "queries".
func Suite() measure.Suite {
	return measure.Suite{
		Name:  results.QueriesSuite,
		About: "the SQL server's processor time for everyday queries on a spot venue's trades, beside DuckDB on one Parquet file",
		Run:   run,
	}
}

func run(ctx context.Context, b *measure.Bench) error {
	dir, remove, err := b.Dir()
	if err != nil {
		return err
	}
	defer remove()
	v := &venue{dir: dir, perDay: tradesPerDay}
	if b.Quick {
		v.perDay = quickPerDay
	}
	_, _ = fmt.Fprintf(b.Progress, "publishing and exporting %d trades\n", days*v.perDay)
	if err := v.fill(ctx); err != nil {
		return err
	}
	short, err := startServer(ctx, v.shortLake())
	if err != nil {
		return err
	}
	defer short.stop(ctx)
	long, err := startServer(ctx, v.lake())
	if err != nil {
		return err
	}
	defer long.stop(ctx)
	ids := strings.NewReplacer("TRADE", v.first.IDText, "ORDER", v.first.MakerOrderText, "ACCOUNT", v.first.MakerAccountText, "INSTRUMENT", v.first.Instrument)
	for _, q := range everyday {
		text := ids.Replace(q.text)
		onFile := strings.Replace(text, "from trades", fmt.Sprintf("from read_parquet('%s')", v.oneFile()), 1)
		if err := long.checkSame(ctx, text, onFile); err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		err := b.Compare(ctx, measure.Case{Name: q.name, Unit: "ms", LowerIsBetter: true},
			measure.Contestant{System: results.OnTheLake, Ours: true, Run: long.timer(text)},
			measure.Contestant{System: results.OnOneFile, Run: long.timer(onFile)},
			measure.Contestant{System: results.OnATenth, Run: short.timer(text)})
		if err != nil {
			return err
		}
	}
	return nil
}

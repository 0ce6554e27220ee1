package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

const (
	oneDay = "time >= '2020-09-17' and time < '2020-09-18'"
	// bothFees is a day's fees of both sides, without the view fills.
	bothFees = "select taker_fee_asset, sum(taker_fee + maker_fee)::numeric(38, 8) from trades where " + oneDay + " group by 1"
)

// analyses has the queries. ours is empty if both systems get the same text.
var analyses = []struct{ name, text, ours string }{
	{name: "a day's fees from trades", text: bothFees},
	{name: "a day's fees from fills", text: bothFees, ours: "select fee_asset, sum(fee)::numeric(38, 8) from fills where " + oneDay + " group by 1"},
	{name: "a day's top accounts", text: "select taker_account, sum(quantity)::numeric(38, 4) q from trades where " + oneDay + " group by 1 order by q desc, 1 limit 10"},
	{
		name: results.VWAPs, text: "select instrument, round(sum(price * quantity) / sum(quantity), 2) from trades group by 1 order by 1",
		ours: "select instrument, divide(sum(price * quantity), sum(quantity), 2) from trades group by 1 order by 1",
	},
	{name: results.Newest100, text: "select trade_id::text, price from trades order by time desc limit 100"},
}

func (c *contest) queries(ctx context.Context, ours, theirs system) error {
	for _, q := range analyses {
		texts := map[system]string{ours: cmp.Or(q.ours, q.text), theirs: q.text}
		rows, err := ours.query(ctx, texts[ours])
		wanted, theirErr := theirs.query(ctx, texts[theirs])
		if err := errors.Join(err, theirErr); err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		if len(rows) == 0 || !slices.Equal(rows, wanted) {
			return fmt.Errorf("%s: up gives %.200q, and PostgreSQL %.200q", q.name, fmt.Sprint(rows), fmt.Sprint(wanted))
		}
		err = c.compare(ctx, measure.Case{Name: q.name, Unit: "ms", LowerIsBetter: true}, ours, theirs, func(ctx context.Context, s system) (measure.Sample, error) {
			began := time.Now()
			_, err := s.query(ctx, texts[s])
			return measure.Sample{Value: 1000 * time.Since(began).Seconds()}, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// session asks either system in SQL.
type session struct{ pool *pgxpool.Pool }

func (s session) query(ctx context.Context, text string) ([]string, error) {
	rows, err := s.pool.Query(ctx, text, pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) { return fmt.Sprintf("%s", row.RawValues()), nil })
}

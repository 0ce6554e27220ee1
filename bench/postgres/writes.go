package postgres

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/bench/spot"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

func instrumentNames(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf("C%02d-USD", i)
	}
	return all
}

// timed is a trade with its time.
type timed struct {
	countinghouse.Trade
	at time.Time
}

func (c *contest) newTrades(random *rand.Rand, n int) []timed {
	trades, now := make([]timed, n), time.Now()
	for i := range trades {
		trades[i] = timed{spot.Trade(random, c.instrument(random)), now}
	}
	return trades
}

// writes lets PostgreSQL go without the indexes that the lookups need. It has only its key.
func (c *contest) writes(ctx context.Context, ours *up, theirs *postgres) error {
	writer, err := countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{Servers: []string{ours.conn.Target()}})
	if err != nil {
		return err
	}
	defer writer.Close()
	for _, w := range []struct {
		name           string
		callers, batch int
		ours           system
	}{{results.OneAtATime, 1, 1, ours}, {results.ManyCallers, 64, 1, ours}, {results.OneWriter, 64, 1, joined{ours, writer}}, {results.InBatches, 1, 1000, ours}} {
		err := c.compare(ctx, measure.Case{Name: w.name, Unit: "/s"}, w.ours, theirs, func(ctx context.Context, s system) (measure.Sample, error) {
			calls, err := c.repeat(w.callers, func(random *rand.Rand) error { return s.store(ctx, c.newTrades(random, w.batch)) })
			return measure.Sample{Value: calls * float64(w.batch)}, err
		})
		if err != nil {
			return err
		}
	}
	return c.cost(ctx, results.StoringCost, ours, func(ctx context.Context) (float64, error) {
		calls, err := c.repeat(1, func(random *rand.Rand) error { return ours.store(ctx, c.newTrades(random, loadBatch)) })
		return calls * loadBatch, err
	})
}

// While the lookups run, a writer stores steadyBatch trades every steadyEvery.
const steadyBatch, steadyEvery = 10, 10 * time.Millisecond

// writeSteadily does so for the length of a run, and returns how long each call took.
func (c *contest) writeSteadily(ctx context.Context, s system) (*measure.Histogram, error) {
	waits, random, began := measure.NewHistogram(), newRandom(), time.Now()
	for due := time.Duration(0); due < c.length; due += steadyEvery {
		if !sleep.For(ctx, due-time.Since(began)) {
			return nil, ctx.Err()
		}
		trades, called := c.newTrades(random, steadyBatch), time.Now()
		if err := s.store(ctx, trades); err != nil {
			return nil, err
		}
		waits.Record(time.Since(called))
	}
	return waits, nil
}

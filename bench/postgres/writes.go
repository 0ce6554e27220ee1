package postgres

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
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

// A writing is a way to store trades.
type writing struct {
	name           string
	callers, batch int
	ours           system
}

// writingsWith returns those by plain gRPC. Their names get a suffix.
func writingsWith(suffix string, ours system) []writing {
	return []writing{{results.OneAtATime + suffix, 1, 1, ours}, {results.ManyCallers + suffix, 64, 1, ours}, {results.InBatches + suffix, 1, loadBatch, ours}}
}

func writingNames(suffix string) []string {
	return keysOf(writingsWith(suffix, nil), func(w writing) string { return w.name })
}

func (c *contest) measureWrites(ctx context.Context, all []writing, theirs system) error {
	for _, w := range all {
		err := c.compare(ctx, measure.Case{Name: w.name, Unit: "/s"}, w.ours, theirs, func(ctx context.Context, s system) (measure.Sample, error) {
			calls, err := c.repeat(w.callers, func(random *rand.Rand) error { return s.store(ctx, c.newTrades(random, w.batch)) })
			return measure.Sample{Value: calls * float64(w.batch)}, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// indexedWrites gives PostgreSQL the indexes that its lookups need, as up has its own.
func (c *contest) indexedWrites(ctx context.Context, ours *up, theirs *postgres) error {
	if err := c.index(ctx, theirs, slices.Concat(fillsIndexes, otherIndexes)); err != nil {
		return err
	}
	return c.measureWrites(ctx, writingsWith(results.WithIndexes, ours), theirs)
}

// writes lets PostgreSQL go without the indexes that the lookups need. It has only its key.
func (c *contest) writes(ctx context.Context, ours *up, theirs *postgres) error {
	writer, err := countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{Servers: []string{ours.conn.Target()}})
	if err != nil {
		return err
	}
	defer writer.Close()
	all := slices.Insert(writingsWith("", ours), 2, writing{results.OneWriter, 64, 1, joined{ours, writer}})
	if err := c.measureWrites(ctx, all, theirs); err != nil {
		return err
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

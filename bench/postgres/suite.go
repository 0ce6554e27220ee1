// Package postgres measures a venue's back end on "countinghouse up" and on PostgreSQL, with the default settings of both.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// A system keeps trades. Its methods are safe for concurrent use.
type system interface {
	// store returns once the trades are durable.
	store(ctx context.Context, trades []timed) error
	// query returns the rows as text.
	query(ctx context.Context, text string) ([]string, error)
	// settle waits until the work in the background is done.
	settle(ctx context.Context) error
}

// contest is one run of the suite.
type contest struct {
	*measure.Bench
	dir    string
	length time.Duration // of a timed run
	trades int           // that are stored before lookups and queries

	instruments []string
	hasCopies   bool // both systems keep three
}

// Suite returns the suite "postgres".
func Suite() measure.Suite {
	return measure.Suite{Name: results.PostgresSuite, About: "durable writes, lookups and queries of a venue's back end, beside PostgreSQL", Run: run}
}

func run(ctx context.Context, b *measure.Bench) error {
	dir, remove, err := b.Dir()
	if err != nil {
		return err
	}
	defer remove()
	c := &contest{Bench: b, dir: dir, length: 3 * time.Second, trades: 2_000_000, instruments: instrumentNames(100)}
	if b.Quick {
		c.length, c.trades = 50*time.Millisecond, 10_000
	}
	if err := c.withBoth(ctx, "writes", c.writes); err != nil {
		return err
	}
	if c.wantsAny(writingNames(results.WithIndexes)) {
		if err := c.withBoth(ctx, "indexed", c.indexedWrites); err != nil {
			return err
		}
	}
	if c.wantsAny(writingNames(results.WithThreeCopies)) {
		if err := c.threeCopies(ctx); err != nil {
			return err
		}
	}
	if c.wantsAny(readNames()) {
		if err := c.withBoth(ctx, "reads", c.reads); err != nil {
			return err
		}
	}
	if !c.wantsAny(namesOf(c.marketLookups(nil))) {
		return nil
	}
	c.instruments = instrumentNames(manyInstruments)
	return c.withBoth(ctx, "markets", c.manyMarkets)
}

// briefly returns the contest with shorter runs, for the figures that no headline has.
func (c *contest) briefly() *contest {
	brief := *c
	brief.length /= 3
	return &brief
}

// withBoth runs some cases on new servers.
func (c *contest) withBoth(ctx context.Context, name string, cases func(context.Context, *up, *postgres) error) error {
	theirs, err := startPostgres(ctx, filepath.Join(c.dir, name+"-postgres"))
	if err != nil {
		return fmt.Errorf("start PostgreSQL: %w", err)
	}
	defer theirs.stop()
	ours, err := startUp(ctx, filepath.Join(c.dir, name+"-up"), c.instruments)
	if err != nil {
		return fmt.Errorf("start up: %w", err)
	}
	defer ours.stop()
	return cases(ctx, ours, theirs)
}

// compare measures both systems in turns. Each run ends with the work that it has left.
func (c *contest) compare(ctx context.Context, what measure.Case, ours, theirs system, run func(context.Context, system) (measure.Sample, error)) error {
	on := func(s system) func(context.Context) (measure.Sample, error) {
		return func(ctx context.Context) (measure.Sample, error) {
			sample, err := run(ctx, s)
			return sample, errors.Join(err, s.settle(ctx))
		}
	}
	we := measure.Contestant{System: results.Up, Ours: true, Durable: "synced by its one member", Run: on(ours)}
	they := measure.Contestant{System: results.Postgres, Durable: "synced to its WAL", Run: on(theirs)}
	if c.hasCopies {
		we.Durable, they.Durable = "synced by two of three members", "synced by the primary and one of two standbys"
	}
	return c.Compare(ctx, what, we, they)
}

// repeat has some callers call a function for the length of a run, and returns the calls a second.
func (c *contest) repeat(callers int, call func(*rand.Rand) error) (float64, error) {
	type outcome struct {
		calls int
		err   error
	}
	outcomes, began := make(chan outcome), time.Now()
	for range callers {
		go func() {
			var o outcome
			for random := newRandom(); o.err == nil && time.Since(began) < c.length; o.calls++ {
				o.err = call(random)
			}
			outcomes <- o
		}()
	}
	var all outcome
	for range callers {
		o := <-outcomes
		all = outcome{all.calls + o.calls, errors.Join(all.err, o.err)}
	}
	return float64(all.calls) / time.Since(began).Seconds(), all.err
}

// newRandom has a new seed each time, because the ids of trades must not repeat.
func newRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }

package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/bench/spot"
)

const (
	clients   = 16
	pageFills = 50
	days      = 10
	loadBatch = 1000
	// Of each so many trades, one is looked up by its id.
	soughtEvery = 100
)

const tradeOfInstrument = "a trade by its id and instrument"

var firstDay = time.Date(2020, 9, 14, 0, 0, 0, 0, time.UTC)

// A lookup asks a system about something that it picks at random.
type lookup func(context.Context, system, *rand.Rand) ([]string, error)

func lastFills(ctx context.Context, s system, random *rand.Rand) ([]string, error) {
	return s.lastFills(ctx, spot.Account(random))
}

// wantsReads reports whether a case needs the trades that take minutes to load.
func (c *contest) wantsReads() bool {
	names := []string{results.FillsOfATenth, results.FillsOfAll, results.WriterAlone, results.LastFills, tradeOfInstrument, results.TradeByID}
	for _, q := range analyses {
		names = append(names, q.name)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		what := measure.Case{Name: name}
		return c.Wants(what, measure.Contestant{System: results.Up}) || c.Wants(what, measure.Contestant{System: results.Postgres})
	})
}

func (c *contest) reads(ctx context.Context, ours *up, theirs *postgres) error {
	var sought []timed
	for _, stage := range []struct {
		from, to int
		name     string
	}{{0, c.trades / 10, results.FillsOfATenth}, {c.trades / 10, c.trades, results.FillsOfAll}} {
		some, err := c.load(ctx, stage.from, stage.to, ours, theirs)
		if err != nil {
			return err
		}
		sought = append(sought, some...)
		if err := c.costOfFills(ctx, stage.name, ours); err != nil {
			return err
		}
	}
	_, _ = fmt.Fprintln(c.Progress, "indexing PostgreSQL's table")
	if err := theirs.index(ctx); err != nil {
		return err
	}
	if err := c.queries(ctx, ours, theirs); err != nil {
		return err
	}
	return c.lookups(ctx, sought, ours, theirs)
}

// load gives each system the same trades, and returns some of them.
func (c *contest) load(ctx context.Context, from, to int, systems ...system) (sought []timed, err error) {
	_, _ = fmt.Fprintf(c.Progress, "storing trades %d to %d\n", from+1, to)
	random, apart := newRandom(), days*24*time.Hour/time.Duration(c.trades)
	for first := from; first < to; first += loadBatch {
		trades := newTrades(random, loadBatch)
		for i := range trades {
			trades[i].at = firstDay.Add(time.Duration(first+i) * apart)
			if i%soughtEvery == 0 {
				sought = append(sought, trades[i])
			}
		}
		for _, s := range systems {
			if err := s.store(ctx, trades); err != nil {
				return nil, err
			}
		}
	}
	for _, s := range systems {
		err = errors.Join(err, s.settle(ctx))
	}
	return sought, err
}

// costOfFills measures the processor time of up for a page.
func (c *contest) costOfFills(ctx context.Context, name string, ours *up) error {
	run := func(ctx context.Context) (measure.Sample, error) {
		before, beforeErr := measure.ProcessorTime(ours.process.Pid)
		began := time.Now()
		rate, err := c.repeat(clients, func(random *rand.Rand) error {
			_, err := lastFills(ctx, ours, random)
			return err
		})
		calls := rate * time.Since(began).Seconds()
		after, afterErr := measure.ProcessorTime(ours.process.Pid)
		return measure.Sample{Value: float64((after - before).Microseconds()) / calls}, errors.Join(beforeErr, err, afterErr)
	}
	return c.Compare(ctx, measure.Case{Name: name, Unit: "µs", LowerIsBetter: true}, measure.Contestant{System: results.Up, Ours: true, Run: run})
}

func (c *contest) lookups(ctx context.Context, sought []timed, ours, theirs system) error {
	all := []struct {
		name string
		ask  lookup
	}{
		{results.LastFills, lastFills},
		{tradeOfInstrument, func(ctx context.Context, s system, random *rand.Rand) ([]string, error) {
			t := &sought[random.IntN(len(sought))]
			return s.trade(ctx, t.IDText, t.Instrument)
		}},
		{results.TradeByID, func(ctx context.Context, s system, random *rand.Rand) ([]string, error) {
			return s.trade(ctx, sought[random.IntN(len(sought))].IDText, "")
		}},
	}
	for _, l := range all { // before the systems get trades of their own
		if err := checkSame(ctx, l.ask, ours, theirs); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	err := c.compare(ctx, measure.Case{Name: results.WriterAlone, Unit: "ms", LowerIsBetter: true}, ours, theirs, func(ctx context.Context, s system) (measure.Sample, error) {
		waits, err := c.writeSteadily(ctx, s)
		if err != nil {
			return measure.Sample{}, err
		}
		return measure.Sample{Value: float64(waits.Latency().P99) / 1e6}, nil
	})
	for _, l := range all {
		if err != nil {
			return err
		}
		err = c.compare(ctx, measure.Case{Name: l.name, Unit: "/s"}, ours, theirs, c.besideAWriter(l.ask))
	}
	return err
}

// besideAWriter measures the rate of a lookup. The sample's latency is the writer's.
func (c *contest) besideAWriter(ask lookup) func(context.Context, system) (measure.Sample, error) {
	return func(ctx context.Context, s system) (sample measure.Sample, err error) {
		var waits *measure.Histogram
		written := make(chan error)
		go func() {
			var err error
			waits, err = c.writeSteadily(ctx, s)
			written <- err
		}()
		sample.Value, err = c.repeat(clients, func(random *rand.Rand) error {
			_, err := ask(ctx, s, random)
			return err
		})
		err = errors.Join(err, <-written)
		sample.Latency = waits
		return sample, err
	}
}

// checkSame fails unless both systems find the same trades, and some.
func checkSame(ctx context.Context, ask lookup, ours, theirs system) error {
	count := 0
	for seed := range uint64(100) {
		found, err := ask(ctx, ours, rand.New(rand.NewPCG(seed, 0)))
		wanted, theirErr := ask(ctx, theirs, rand.New(rand.NewPCG(seed, 0)))
		if err := errors.Join(err, theirErr); err != nil {
			return err
		}
		if !slices.Equal(found, wanted) {
			return fmt.Errorf("up finds %q, and PostgreSQL %q", found, wanted)
		}
		count += len(found)
	}
	if count == 0 {
		return errors.New("neither finds a trade")
	}
	return nil
}

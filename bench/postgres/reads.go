package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/bench/spot"
)

const (
	clients         = 16
	days            = 10
	manyInstruments = 2000
	loadBatch       = 1000
	// Of each so many trades, one is looked up by its id.
	soughtEvery = 100
)

// The sizes of pages.
const pageFills, pageTrades, pageOrders, pageLevels = 50, 100, 50, 20

var firstDay = time.Date(2020, 9, 14, 0, 0, 0, 0, time.UTC)

// A lookup asks about something that it picks at random.
type lookup struct {
	name string
	ask  func(context.Context, finder, *rand.Rand) ([]string, error)
}

func namesOf(all []lookup) []string { return keysOf(all, func(l lookup) string { return l.name }) }

func lastFills(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
	return f.lastFills(ctx, spot.Account(random))
}

func tradeByID(sought []timed) func(context.Context, finder, *rand.Rand) ([]string, error) {
	return func(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
		return f.trade(ctx, sought[random.IntN(len(sought))].IDText, "")
	}
}

func (c *contest) usualLookups(sought []timed) []lookup {
	return []lookup{
		{"an account's open orders", func(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
			return f.openOrders(ctx, spot.Account(random))
		}},
		{"an account's balances", func(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
			return f.balances(ctx, spot.Account(random))
		}},
		{"20 levels of depth", func(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
			return f.depth(ctx, c.instrument(random))
		}},
		{results.LastFills, lastFills},
		{"a trade by its id and instrument", func(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
			t := &sought[random.IntN(len(sought))]
			return f.trade(ctx, t.IDText, t.Instrument)
		}},
		{results.TradeByID, tradeByID(sought)},
		{"a market's newest 100 trades", func(ctx context.Context, f finder, random *rand.Rand) ([]string, error) {
			return f.newestTrades(ctx, c.instrument(random))
		}},
	}
}

func (*contest) marketLookups(sought []timed) []lookup {
	return []lookup{{"50 fills, with 2,000 instruments", lastFills}, {"a trade by its id, with 2,000 instruments", tradeByID(sought)}}
}

// readNames returns the cases that need the trades of reads, which take minutes to load.
func readNames() []string {
	names := []string{results.WriterAlone}
	for _, name := range namesOf(new(contest).usualLookups(nil)) {
		names = append(names, name, results.CostOfAll+name, results.CostOfATenth+name)
	}
	for _, q := range analyses {
		names = append(names, q.name)
	}
	return names
}

func (c *contest) wantsAny(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.ContainsFunc([]string{results.Up, results.UpByStub, results.UpByHTTP, results.Postgres}, func(system string) bool {
			return c.Wants(measure.Case{Name: name}, measure.Contestant{System: system})
		})
	})
}

func (c *contest) reads(ctx context.Context, ours *up, theirs *postgres) error {
	if err := c.loadBooks(ctx, ours, theirs); err != nil {
		return err
	}
	var sought []timed
	for _, stage := range []struct {
		from, to int
		name     string
	}{{0, c.trades / 10, results.CostOfATenth}, {c.trades / 10, c.trades, results.CostOfAll}} {
		some, err := c.load(ctx, stage.from, stage.to, ours, theirs)
		if err != nil {
			return err
		}
		sought = append(sought, some...)
		for _, l := range c.usualLookups(sought) {
			if err := c.costOfLookup(ctx, stage.name, l, ours); err != nil {
				return err
			}
		}
	}
	if err := c.index(ctx, theirs, slices.Concat(fillsIndexes, otherIndexes)); err != nil {
		return err
	}
	if err := c.queries(ctx, ours, theirs); err != nil {
		return err
	}
	if err := checkAllSame(ctx, c.usualLookups(sought), ours, theirs); err != nil { // before the systems get trades of their own
		return err
	}
	if err := c.writerAlone(ctx, ours, theirs); err != nil {
		return err
	}
	return c.rates(ctx, c.usualLookups(sought), ours, theirs)
}

func (c *contest) manyMarkets(ctx context.Context, ours *up, theirs *postgres) error {
	sought, err := c.load(ctx, 0, c.trades, ours, theirs)
	if err == nil {
		err = c.index(ctx, theirs, fillsIndexes)
	}
	if err == nil {
		err = checkAllSame(ctx, c.marketLookups(sought), ours, theirs)
	}
	if err != nil {
		return err
	}
	return c.rates(ctx, c.marketLookups(sought), ours, theirs)
}

func (c *contest) index(ctx context.Context, theirs *postgres, indexes []string) error {
	_, _ = fmt.Fprintln(c.Progress, "indexing PostgreSQL's table")
	return theirs.index(ctx, indexes)
}

// load gives each system the same trades, and returns some of them.
func (c *contest) load(ctx context.Context, from, to int, systems ...system) (sought []timed, err error) {
	_, _ = fmt.Fprintf(c.Progress, "storing trades %d to %d\n", from+1, to)
	random, apart := newRandom(), days*24*time.Hour/time.Duration(c.trades)
	for first := from; first < to; first += loadBatch {
		trades := c.newTrades(random, loadBatch)
		for i := range trades {
			trades[i].at = firstDay.Add(time.Duration(first+i) * apart)
			if i%soughtEvery == 0 {
				sought = append(sought, trades[i])
			}
		}
		var all errgroup.Group
		for _, s := range systems {
			all.Go(func() error { return s.store(ctx, trades) })
		}
		if err := all.Wait(); err != nil {
			return nil, err
		}
	}
	for _, s := range systems {
		err = errors.Join(err, s.settle(ctx))
	}
	return sought, err
}

// costOfLookup measures the processor time of up for a lookup by the Go client.
func (c *contest) costOfLookup(ctx context.Context, stage string, l lookup, ours *up) error {
	client := goClient{ours.lookups}
	if _, err := l.ask(ctx, client, newRandom()); err != nil { // the first question about the present reads it
		return err
	}
	return c.cost(ctx, stage+l.name, ours, func(ctx context.Context) (float64, error) { return c.briefly().rate(ctx, l, client) })
}

// cost measures the processor time of up's own process for one operation. run returns their rate.
func (c *contest) cost(ctx context.Context, name string, ours *up, run func(context.Context) (float64, error)) error {
	timed := func(ctx context.Context) (measure.Sample, error) {
		before, beforeErr := measure.ProcessorTime(ours.process.Pid)
		began := time.Now()
		rate, err := run(ctx)
		calls := rate * time.Since(began).Seconds()
		after, afterErr := measure.ProcessorTime(ours.process.Pid)
		return measure.Sample{Value: float64((after - before).Microseconds()) / calls}, errors.Join(beforeErr, err, afterErr, ours.settle(ctx))
	}
	return c.Compare(ctx, measure.Case{Name: name, Unit: "µs", LowerIsBetter: true}, measure.Contestant{System: results.Up, Ours: true, Run: timed})
}

func (c *contest) rate(ctx context.Context, l lookup, f finder) (float64, error) {
	return c.repeat(clients, func(random *rand.Rand) error {
		_, err := l.ask(ctx, f, random)
		return err
	})
}

func (c *contest) writerAlone(ctx context.Context, ours, theirs system) error {
	return c.compare(ctx, measure.Case{Name: results.WriterAlone, Unit: "ms", LowerIsBetter: true}, ours, theirs, func(ctx context.Context, s system) (measure.Sample, error) {
		waits, err := c.writeSteadily(ctx, s)
		if err != nil {
			return measure.Sample{}, err
		}
		return measure.Sample{Value: float64(waits.Latency().P99) / 1e6}, nil
	})
}

// rates measures each lookup in each way, and in PostgreSQL.
func (c *contest) rates(ctx context.Context, all []lookup, ours *up, theirs *postgres) error {
	for _, l := range all {
		contestants := []measure.Contestant{{System: results.Postgres, Run: func(ctx context.Context) (measure.Sample, error) {
			if err := ours.settle(ctx); err != nil { // its exporter must not take PostgreSQL's time
				return measure.Sample{}, err
			}
			return c.besideAWriter(l, theirs, theirs)(ctx)
		}}}
		for _, w := range ours.ways() {
			timed, isOurs := c.briefly(), w.system == results.Up
			if isOurs {
				timed = c
			}
			contestants = append(contestants, measure.Contestant{System: w.system, Ours: isOurs, Run: timed.besideAWriter(l, w, ours)})
		}
		if err := c.Compare(ctx, measure.Case{Name: l.name, Unit: "/s"}, contestants...); err != nil {
			return err
		}
	}
	return nil
}

// besideAWriter measures the rate of a lookup. The sample's latency is the writer's.
func (c *contest) besideAWriter(l lookup, f finder, s system) func(context.Context) (measure.Sample, error) {
	return func(ctx context.Context) (sample measure.Sample, err error) {
		var waits *measure.Histogram
		written := make(chan error)
		go func() {
			var err error
			waits, err = c.writeSteadily(ctx, s)
			written <- err
		}()
		sample.Value, err = c.rate(ctx, l, f)
		err = errors.Join(err, <-written)
		sample.Latency = waits
		return sample, err
	}
}

func checkAllSame(ctx context.Context, all []lookup, ours *up, theirs *postgres) error {
	for _, l := range all {
		for _, w := range ours.ways() {
			if err := checkSame(ctx, l, w, theirs); err != nil {
				return fmt.Errorf("%s: %s: %w", l.name, w.system, err)
			}
		}
	}
	return nil
}

// checkSame fails unless both systems find the same rows, and some.
func checkSame(ctx context.Context, l lookup, ours, theirs finder) error {
	count := 0
	for seed := range uint64(100) {
		found, err := l.ask(ctx, ours, rand.New(rand.NewPCG(seed, 0)))
		wanted, theirErr := l.ask(ctx, theirs, rand.New(rand.NewPCG(seed, 0)))
		if err := errors.Join(err, theirErr); err != nil {
			return err
		}
		if !slices.Equal(found, wanted) {
			return fmt.Errorf("up finds %q, and PostgreSQL %q", found, wanted)
		}
		count += len(found)
	}
	if count == 0 {
		return errors.New("neither finds a row")
	}
	return nil
}

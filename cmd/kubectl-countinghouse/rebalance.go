package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func newRebalance(s *settings) *cobra.Command {
	var r reshaping
	var apply, stored bool
	var window time.Duration
	var movesMax int
	cmd := r.bind(&cobra.Command{
		Use:   "rebalance",
		Short: "Measure the shards' load, and propose moves that even it out; --apply makes them",
		Long: "Measure how many records each instrument gets, and propose moves that even out the shards; --apply makes them.\n" +
			"The accounts never move. Shards that have only the accounts, or are paused or unavailable, are left out.\n\n" + editsSpecs,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if window <= 0 || movesMax < 1 {
				return program.Exit(program.ExitUsage, errors.New("--for and --moves-max must be above 0"))
			}
			if r.dryRun = !apply; stored {
				window = 0
			}
			return r.run(cmd, s, "", func(ctx context.Context, sess *session, shards []v1.InstrumentShard) (_ []relocation, err error) {
				if r.loads, err = sess.measure(ctx, s.printer(cmd), shards, window); err != nil {
					return nil, err
				}
				return balance(r.loads, movesMax), nil
			})
		},
	})
	cmd.Flags().BoolVar(&apply, "apply", false, "make the moves")
	cmd.Flags().BoolVar(&stored, "stored", false, "even out the records that the shards store, instead of those that arrive")
	cmd.Flags().DurationVar(&window, "for", 10*time.Second, "how long to measure")
	cmd.Flags().IntVar(&movesMax, "moves-max", 100, "the most instruments to move")
	return cmd
}

// shardLoad is a shard's load before and after the proposed moves.
type shardLoad struct {
	Shard   string  `json:"shard"`
	Unit    string  `json:"unit"`
	Before  float64 `json:"before"`
	After   float64 `json:"after"`
	streams map[string]float64
}

// measure returns the records a second that the shards get during window, or those that they store if it is 0.
func (s *session) measure(ctx context.Context, p *output.Printer, all []v1.InstrumentShard, window time.Duration) ([]shardLoad, error) {
	var shards []*v1.InstrumentShard
	for i := range all {
		switch shard := &all[i]; {
		case shard.Status.Move != nil || len(shard.Status.Arriving) > 0:
			return nil, fmt.Errorf("shard %s takes part in a move: wait for its end, or call it off", shard.Name)
		case !decide.CanMove(shard):
			p.Note("shard %s is left out: it is paused or not available", shard.Name)
		case !onlyAccounts(shard):
			shards = append(shards, shard)
		}
	}
	before, err := s.countAll(ctx, shards)
	after := before
	if err == nil && window > 0 {
		p.Note("measuring %d shards for %s", len(shards), window)
		sleep.For(ctx, window)
		after, err = s.countAll(ctx, shards)
	}
	if err != nil {
		return nil, err
	}
	loads := make([]shardLoad, len(shards))
	for i, now := range after {
		loads[i] = shardLoad{Shard: shards[i].Name, Unit: "records", streams: now.stored}
		if window > 0 {
			loads[i].Unit, loads[i].streams = "records/s", now.ratesSince(before[i])
		}
	}
	return loads, nil
}

// tally holds the numbers of records of a shard's streams.
type tally struct {
	at               time.Time
	received, stored map[string]float64
}

func (t tally) ratesSince(before tally) map[string]float64 {
	rates := make(map[string]float64, len(t.received))
	for name, n := range t.received {
		rates[name] = max(n-before.received[name], 0) / t.at.Sub(before.at).Seconds()
	}
	return rates
}

// forwardsMax bounds the shards that are asked at once.
const forwardsMax = 16

func (s *session) countAll(ctx context.Context, shards []*v1.InstrumentShard) ([]tally, error) {
	tallies := make([]tally, len(shards))
	var asking errgroup.Group
	asking.SetLimit(forwardsMax)
	for i, shard := range shards {
		asking.Go(func() (err error) {
			tallies[i], err = s.count(ctx, shard)
			return err
		})
	}
	return tallies, asking.Wait()
}

func (s *session) count(ctx context.Context, shard *v1.InstrumentShard) (tally, error) {
	var ready []string
	for _, m := range shard.Status.Members {
		if m.Ready {
			ready = append(ready, m.ID)
		}
	}
	c, err := s.members(ctx, shard, ready)
	if c == nil {
		return tally{}, cmp.Or(err, program.Exit(program.ExitUnavailable, fmt.Errorf("shard %s has no member that is ready", shard.Name)))
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	held, err := c.Instruments(ctx, shard.Name, client.Replica{})
	if err != nil {
		return tally{}, program.Exit(program.ExitUnavailable, fmt.Errorf("shard %s: %w", shard.Name, err))
	}
	t := tally{at: time.Now(), received: map[string]float64{}, stored: map[string]float64{}}
	for _, st := range held.Instruments {
		if !st.Released {
			t.received[st.Instrument], t.stored[st.Instrument] = float64(st.LastSeq), float64(st.LastSeq-st.TrimmedSeq)
		}
	}
	return t, nil
}

// tolerance is the part of a shard's load by which it may exceed the lightest shard's, so that noise moves nothing.
const tolerance = 0.2

// balance fills in the loads' sums, and returns moves that even them out. Each goes to the lightest shard, from the
// heaviest one that has a suitable stream. No stream moves twice.
func balance(loads []shardLoad, movesMax int) (moves []relocation) {
	order := make([]*shardLoad, len(loads))
	for i := range loads {
		l := &loads[i]
		for _, n := range l.streams {
			l.Before += n
		}
		l.After, order[i] = l.Before, l
		delete(l.streams, record.AccountStream)
	}
	for len(moves) < movesMax && len(order) > 1 {
		slices.SortStableFunc(order, func(a, b *shardLoad) int { return cmp.Compare(b.After, a.After) })
		to := order[len(order)-1]
		i := slices.IndexFunc(order, func(from *shardLoad) bool { return from.bestFor(to) != "" })
		if i < 0 {
			break
		}
		from, name := order[i], order[i].bestFor(to)
		from.After, to.After = from.After-from.streams[name], to.After+from.streams[name]
		delete(from.streams, name)
		moves = append(moves, relocation{Name: name, From: from.Shard, To: to.Shard})
	}
	return moves
}

// bestFor returns the stream whose move brings the two loads closest, or "" if none is worth moving.
func (l *shardLoad) bestFor(to *shardLoad) (best string) {
	gap, gainMax := l.After-to.After, 0.0
	if gap <= tolerance*l.After {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(l.streams)) {
		n := l.streams[name]
		if gain := min(n, gap-n); gain > gainMax && gain > tolerance*n { // otherwise the two would only swap places
			best, gainMax = name, gain
		}
	}
	return best
}

func printLoads(p *output.Printer, loads []shardLoad) {
	var rows [][]string
	for _, l := range loads {
		rows = append(rows, []string{l.Shard, output.Count(int64(l.Before + 0.5)), output.Count(int64(l.After + 0.5))})
	}
	if len(rows) > 0 {
		p.Table([]string{"shard", loads[0].Unit, "after the moves"}, rows)
		p.Line("")
	}
}

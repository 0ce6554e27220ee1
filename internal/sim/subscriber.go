package sim

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/record"
)

func (x *exchange) config(incarnation uint64) *journal.Config {
	return &journal.Config{
		Storage: x, Clock: x, Incarnation: incarnation, BatchRecords: 100, Linger: 10 * time.Millisecond, Window: x.window,
		CheckEvery: callTimeout, RetryMin: 5 * time.Millisecond, RetryMax: 2 * retryPause,
	}
}

// subscriber follows the journalRun of package subscriber.
type subscriber struct {
	*exchange
	*journal.Config
	feed journal.Feed
}

// subscribe delivers the outbox until an error is permanent. A killed subscriber starts again, with an empty memory.
func (x *exchange) subscribe(ctx context.Context) error {
	for ctx.Err() == nil {
		life, kill := context.WithCancel(ctx)
		x.killSubscriber = kill
		err := (&subscriber{exchange: x, Config: x.config(x.incarnation)}).run(life)
		killed := life.Err() != nil
		if kill(); !killed {
			return err
		}
	}
	return ctx.Err()
}

func (s *subscriber) run(ctx context.Context) (err error) {
	for err == nil {
		err = s.deliver(ctx)
		s.require(s.damaged || !errors.Is(err, journal.ErrShort) && !errors.Is(err, journal.ErrDiverged), "false alarm", "%s: %v", s.name, err)
		if errors.Is(err, journal.ErrNotOpen) || errors.Is(err, journal.ErrShort) {
			err = s.begin(ctx, err)
		}
	}
	return err
}

func (s *subscriber) report(err error) {
	if err != nil {
		s.noteError(s.name, err)
	}
}

func (s *subscriber) deliver(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	for _, name := range shardNames {
		sender := &journal.Sender{
			Config: s.Config, Shard: name, Feed: &s.feed, Known: s.knownSeqs, Checkpoint: func() uint64 { return s.known.end() },
			Report: func(err error) {
				s.report(err)
				s.require(!errors.Is(err, journal.ErrMissing) || s.damaged || s.droppedForLake, "false alarm", "%s: %v", s.name, err)
			},
			Moved: func(p journal.Progress) { s.note(name, "confirmed", p.Through) },
		}
		s.spawn(ctx, func(ctx context.Context) { stop(sender.Run(ctx)) })
	}
	stop((&journal.Writer{Config: s.Config, Outbox: s.outbox, Feed: &s.feed, Report: s.report}).Run(ctx))
	return context.Cause(ctx)
}

func (s *subscriber) knownSeqs() map[record.Symbol]uint64 {
	last := s.feed.LastSeqs()
	for i, seq := range s.known.lastSeqs() {
		last[symbols[i]] = max(last[symbols[i]], seq)
	}
	return last
}

func (s *subscriber) begin(ctx context.Context, cause error) error {
	s.report(cause)
	var failure error
	err := s.Retry(ctx, s.report, func(ctx context.Context) (err error) {
		if errors.Is(cause, journal.ErrShort) {
			if err = s.Seal(ctx); err == nil {
				err = s.CheckShards(ctx, shardNames, s.outbox.Published())
			}
		}
		if err == nil {
			err = s.salvage(ctx)
		}
		if err == nil {
			err = s.Begin(ctx, shardNames, s.fill)
		}
		if errors.Is(err, journal.ErrMissing) {
			failure, err = err, nil
		}
		return err
	})
	return cmp.Or(err, failure)
}

// fill delivers straight from the outbox.
func (s *subscriber) fill(ctx context.Context) (uint64, error) {
	through := s.outbox.Published()
	for _, i := range s.rand.Perm(shardCount) {
		if err := s.fillShard(ctx, s.shards[i], through); err != nil {
			return 0, err
		}
	}
	s.outbox.SetDurable(through)
	return through, nil
}

func (s *subscriber) fillShard(ctx context.Context, to *shard, through uint64) error {
	held, err := s.fetch(ctx, to)
	if err != nil || incarnationOf(held.epoch()) > s.Incarnation {
		return cmp.Or(err, journal.ErrFenced)
	}
	conn, epoch := s.dial(ctx, to), (max(held.epoch(), s.Incarnation<<incarnationShift)/tenureSessions+1)*tenureSessions
	if held, err = conn.openStreams(epoch); err == nil {
		err = s.outbox.compare(&held)
	}
	for i := to.index; i < streamCount && err == nil; i += shardCount {
		var run []record.Record
		for _, r := range s.outbox.records[min(held.streams[i].records.last().GlobalSeq, through):through] {
			if r.Instrument == symbols[i] {
				run = append(run, r)
			}
		}
		if len(run) == 0 {
			continue
		}
		if run[0].GlobalSeq <= s.outbox.recycled {
			return journal.ErrMissing
		}
		err = conn.call("fill", func() error {
			if to.fullUntil > s.now {
				return errFull
			}
			to.entry()
			defer s.checkShard(to)
			return to.appendRun(epoch, run, false)
		})
	}
	return err
}

// keepJournal writes checkpoints, and follows the exchange's journalKeeper.
func (x *exchange) keepJournal(ctx context.Context) {
	for x.sleep(ctx, x.upTo(500*time.Millisecond)) {
		if x.oneIn(3) {
			x.checkpoint = x.outbox.records.through(x.outbox.durable)
			x.known = x.checkpoint
		}
		state, err := x.State(ctx)
		if err != nil {
			continue
		}
		if x.holdsOrders = state.IsOpen() && x.retention.Full(state); !state.IsOpen() {
			continue
		}
		if r := x.retention.Trim(state, journal.Holders{Shards: x.shardsThrough(ctx), Checkpoint: x.checkpoint.end()}); r.Through > state.Start {
			_, _ = x.onJournal(ctx, "trim", func(s *shard) error { return s.trim(r) }) // the next round tries again
		}
	}
}

func (x *exchange) shardsThrough(ctx context.Context) uint64 {
	stores, err := x.fetchAll(ctx)
	if err != nil {
		return 0
	}
	through := uint64(math.MaxUint64)
	for i := range stores {
		through = min(through, stores[i].delivered.position)
	}
	return through
}

package subscriber

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// journalRun delivers a Subscriber's records through the journal. It uses the senders' cursors and statistics, and runs
// the senders themselves only to fill the shards before the journal begins.
type journalRun struct {
	*Subscriber
	journal *journal.Config
	feed    journal.Feed
}

// runJournal is Run through the journal. The first permanent error ends all delivery.
func (s *Subscriber) runJournal(ctx context.Context, c *client.Client) error {
	o := s.config.Options
	j := &journalRun{Subscriber: s, journal: &journal.Config{
		Storage: journal.Remote{Client: c, SearchTimeout: o.OpenTimeout, AnswerTimeout: o.AckTimeout}, Clock: journal.SystemClock{},
		Incarnation: s.config.Incarnation, BatchRecords: o.BatchRecords, Linger: o.Linger, Window: o.Window,
		CheckEvery: o.AckTimeout, RetryMin: o.RetryMin, RetryMax: o.RetryMax,
	}}
	var err error
	for err == nil {
		if err = j.deliver(ctx); errors.Is(err, journal.ErrNotOpen) || errors.Is(err, journal.ErrShort) {
			err = j.begin(ctx, err)
		}
	}
	if ctx.Err() != nil {
		for _, sd := range s.senders {
			_ = sd.stop(StateStopped, ErrStopped) // returns nil
		}
		return s.closeReaders()
	}
	for _, sd := range s.senders {
		sd.stats.note(err)
		_ = sd.stop(stateOf(err), err) // returns err
	}
	s.onStop(j.journal.Storage.Owner(record.MustSymbol(record.AccountStream)), err)
	return errors.Join(err, s.closeReaders())
}

// deliver runs the journal's writer and its senders until one of them fails.
func (j *journalRun) deliver(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	w := &journal.Writer{Config: j.journal, Outbox: j.cursors(), Feed: &j.feed, Report: j.reportJournal}
	g.Go(func() error { return w.Run(ctx) })
	for _, sd := range j.senders {
		report := &senderReport{sender: sd}
		s := &journal.Sender{Config: j.journal, Shard: sd.shard, Feed: &j.feed, Known: j.known, Report: report.failed, Moved: report.advanced}
		s.InFlight = func(batches int) { sd.stats.inFlight.Store(int64(batches)) }
		s.Checkpoint = func() uint64 { return j.checkpointed().GlobalSeq }
		g.Go(func() error { return s.Run(ctx) })
	}
	return g.Wait()
}

// reportJournal shows an error of the journal at every sender, because all of them wait for it.
func (j *journalRun) reportJournal(err error) {
	for _, sd := range j.senders {
		if sd.stats.awaitsJournal.Store(err != nil); err != nil {
			sd.stats.note(err)
		}
	}
	j.cursors().noteOldest()
}

// checkpointed returns the streams' ends at a checkpoint.
func (j *journalRun) checkpointed() Known {
	if g, err := ReadGrant(j.config.OutboxDir); err == nil { // the exchange renews it before it trims the journal
		return g.Known
	}
	return j.config.Known
}

// known returns seqs that the streams have reached durably.
func (j *journalRun) known() map[record.Symbol]uint64 {
	last := j.feed.LastSeqs()
	for name, seq := range j.checkpointed().LastSeqs {
		if sym, err := record.MakeSymbol(name); err == nil {
			last[sym] = max(last[sym], seq)
		}
	}
	return last
}

// begin opens the journal, for the first time or after a loss.
func (j *journalRun) begin(ctx context.Context, cause error) error {
	j.config.Log.Warn("the journal begins once every shard has all records", "because", cause)
	shards := journal.ShardNames(j.config.Shards)
	var failure error
	err := j.journal.Retry(ctx, j.reportJournal, func(ctx context.Context) (err error) {
		if errors.Is(cause, journal.ErrShort) {
			if err = j.journal.Seal(ctx); err == nil {
				err = j.journal.CheckShards(ctx, shards, j.cursors().Published())
			}
		}
		if err == nil {
			err = j.journal.Salvage(ctx, shards)
		}
		if err == nil {
			err = j.journal.Begin(ctx, shards, j.fill)
		}
		if fatal(err) { // here nobody has missing records, so a retry would not find them
			failure, err = err, nil
		}
		return err
	})
	if err = cmp.Or(err, failure); err == nil {
		j.config.Log.Info("the journal has begun")
	}
	return err
}

// errFilled ends a sender that has delivered all records up to its limit.
var errFilled = errors.New("the shard has all records")

// fill delivers what is published now straight from the outbox, including what shards lack behind their cursors.
func (j *journalRun) fill(ctx context.Context) (uint64, error) {
	if !slices.Equal(CursorNames(j.config.Storage.Shards()), CursorNames(j.config.Shards)) {
		return 0, errNewShard
	}
	through, known := j.senders[0].reader.Published(), j.known()
	shards := j.config.Storage.Shards().Naming(maps.Keys(known))
	g, filling := errgroup.WithContext(ctx)
	for _, sd := range j.senders {
		sd.begun, sd.last, sd.through = false, math.MaxUint32, through
		clear(sd.foreign) // streams may have moved since the sender began
		maps.DeleteFunc(sd.streams, func(sym record.Symbol, _ *stream) bool { return j.journal.Storage.Owner(sym) != sd.shard })
		sd.used = slices.DeleteFunc(sd.used, func(s *stream) bool { return sd.streams[s.sym] == nil })
		for _, name := range cmp.Or(shards.Shard(sd.shard), new(client.Shard)).Instruments {
			sym := record.MustSymbol(name)
			sd.streams[sym] = cmp.Or(sd.streams[sym], &stream{sym: sym})
			sd.streams[sym].durable = known[sym]
		}
		g.Go(func() error { return sd.run(filling) })
	}
	return through, cmp.Or(g.Wait(), ctx.Err())
}

// senderReport keeps a sender's statistics for a journal.Sender.
type senderReport struct {
	*sender
	met     bool
	records uint64 // the most that the shard has held
}

func (r *senderReport) failed(err error) {
	r.stats.note(err)
	state := StateRetrying
	if errors.Is(err, ErrMissing) {
		state = StateMissing
	}
	if State(r.state.Swap(int32(state))) != state && state == StateMissing {
		r.log.Error("the shard gets no records; trading goes on while the journal has room", "shard", r.shard, "error", err)
	}
}

func (r *senderReport) advanced(p journal.Progress) {
	if r.met && p.Records > r.records {
		r.stats.received.Add(p.Records - r.records)
		r.stats.persisted.Add(p.Records - r.records)
	}
	r.met, r.records = true, max(r.records, p.Records)
	r.stats.batches.Add(uint64(p.Batches))
	r.stats.oldest.Store(p.Time)
	if r.cursor.value.Store(p.Through); p.Through >= r.reader.Published() {
		r.stats.oldest.Store(0)
	}
	r.state.Store(int32(StateRunning))
}

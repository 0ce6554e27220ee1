package exchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/held"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// fenceTriesMax bounds a start's attempts to fence. Each retry uses a higher incarnation.
	fenceTriesMax = 8
	// fenceTimeout is how long tryFence waits for an answer before it notes the error and retries.
	fenceTimeout = 5 * time.Second
	// notOwnedPause is the pause between retries while a shard does not know one of its instruments yet.
	notOwnedPause = 50 * time.Millisecond
)

// lastIncarnation returns the highest known incarnation.
func (r *recovery) lastIncarnation() uint64 {
	last := max(r.outbox.OpenCount(), r.known.Incarnation)
	if r.stored == nil {
		return last
	}
	return max(last, r.stored.incarnation(subscriber.LastIncarnation))
}

// fencing is the result of fence.
type fencing struct {
	incarnation  uint64
	wantsJournal bool
}

// fence makes sure that no earlier exchange can write any more. That would also stop an exchange that ought to continue.
// So before each attempt fence calls agree with what is stored, and opens nothing if agree fails. If records arrive
// meanwhile, it calls agree again: before it opens the journal, unless regardless is set, or after it has opened all
// streams. stored is the last survey, or nil. wait bounds each call to the shards.
func (x *Exchange) fence(
	ctx context.Context, wait time.Duration, last uint64, regardless bool, stored *survey, agree func(context.Context, *survey) error,
) (f fencing, err error) {
	for try := 1; ; try++ {
		if stored == nil {
			if stored, err = takeSurvey(ctx, x.client, wait); err != nil {
				return f, fmt.Errorf("%w: %w", ErrShards, err)
			}
		}
		if err := agree(ctx, stored); err != nil {
			return f, err
		}
		if err := x.checkVacant(ctx, stored, wait); err != nil {
			return f, err
		}
		// A stream can be opened with an incarnation's first session only once, so two exchanges can never both fence
		// with the same incarnation.
		f = fencing{max(last, stored.incarnation(subscriber.LastIncarnation)) + 1, f.wantsJournal || x.wantsJournal(ctx, stored)}
		fenced, err := openStorage(ctx, x.client, f.incarnation, regardless, stored, wait)
		if err == nil {
			x.announce(f.incarnation)
		}
		if err == nil && !fenced.same(stored) {
			if err := agree(ctx, fenced); err != nil {
				return f, err
			}
		}
		if err == nil && f.wantsJournal && !fenced.journal.IsOpen() && fenced.globalSeq() == 0 {
			if fenced, err = x.beginEmpty(ctx, f.incarnation, fenced, wait); err == nil {
				return f, agree(ctx, fenced)
			}
		}
		switch refused := rpcerr.FromError(err); {
		case err == nil:
			return f, nil
		case try == fenceTriesMax || !overtaken(err):
			return f, fmt.Errorf("%w: fence earlier exchanges: %w", ErrShards, err)
		case refused != nil:
			last = max(last, subscriber.IncarnationOf(refused.Epoch))
		}
		stored = nil
	}
}

// overtaken reports whether an attempt to fence has failed because storage has changed since the survey.
func overtaken(err error) bool {
	return slices.ContainsFunc([]error{rpcerr.ErrFenced, rpcerr.ErrGap, rpcerr.ErrNotLeader, subscriber.ErrFenced, errJournalChanged}, func(target error) bool { return errors.Is(err, target) })
}

var errJournalChanged = errors.New("the journal has begun or was sealed meanwhile")

// openStorage opens the journal. If that is not open, it opens all streams first; see journal.Config.Begin.
func openStorage(ctx context.Context, c *client.Client, incarnation uint64, regardless bool, stored *survey, wait time.Duration) (_ *survey, err error) {
	fenced, was := new(survey), stored.journal
	if !was.IsOpen() {
		if fenced.ends, err = openAll(ctx, c, incarnation, stored.ends, wait); err != nil {
			return nil, err
		}
	}
	fenced.journal, err = journalOf(c, incarnation, wait).Storage.Open(ctx, &storagepb.JournalOpenRequest{
		Epoch: subscriber.Epoch(incarnation, 0), Conditional: !regardless, Seq: was.Seq, Chain: was.Chain,
	})
	if err == nil && fenced.journal.Status != was.Status {
		err = errJournalChanged
	}
	return fenced, err
}

// beginEmpty begins the journal of a cluster without records, so that it has the whole history. If the shards have lost
// records, they get them from the outbox first, and the subscriber begins the journal.
func (x *Exchange) beginEmpty(ctx context.Context, incarnation uint64, stored *survey, wait time.Duration) (*survey, error) {
	cursors, err := outbox.ListCursors(x.config.OutboxDir)
	if err != nil || x.checkpointed.GlobalSeq > 0 || slices.ContainsFunc(cursors, func(c outbox.Cursor) bool { return c.GlobalSeq > 0 }) {
		return stored, err
	}
	err = journalOf(x.client, incarnation, wait).Begin(ctx, journal.ShardNames(x.client.Map()), func(context.Context) (uint64, error) { return 0, nil })
	if err != nil {
		return nil, err
	}
	return takeSurvey(ctx, x.client, wait)
}

// fence fences all exchanges before this one. wait bounds each call to the shards.
func (r *recovery) fence(ctx context.Context, wait time.Duration) error {
	regardless := r.isTakeover() || r.empty() // it has no records that could disagree
	f, err := r.Exchange.fence(ctx, wait, r.lastIncarnation(), regardless, r.stored, func(ctx context.Context, stored *survey) error {
		if stored.same(r.stored) {
			return nil
		}
		r.follow(stored)
		return r.agree(ctx)
	})
	if err != nil {
		return err
	}
	r.incarnation, r.plan.begins, r.recovery.Fenced, r.fenced = f.incarnation, f.wantsJournal, true, time.Now()
	return nil
}

// Writes asks the journal's shard whether this exchange is still the writer. If another has taken over, the
// error wraps subscriber.ErrFenced.
func (x *Exchange) Writes(ctx context.Context) error {
	own := x.incarnation.Load()
	if own == 0 {
		return fmt.Errorf("%w: they were not asked yet", ErrShards)
	}
	state, err := x.client.Journal(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	if state.IsOpen() || subscriber.IncarnationOf(state.Epoch) > own {
		return writes(state.Epoch, own)
	}
	if x.granted.Load().RequiresJournal() { // a successor has opened the journal alone, and that may be forgotten
		return fmt.Errorf("%w: the journal must begin again before it can say who writes", ErrShards)
	}
	st, err := x.client.Instrument(ctx, record.MustSymbol(record.AccountStream), client.Replica{})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	return writes(st.Epoch, own)
}

// writes checks the epoch of the journal, or else the account stream, against the incarnation own. One stream is enough, because a successor
// opens them all before it waits for the lease. A restored shard has forgotten its last writer, so it proves nothing
// until that writer has reopened it.
func writes(epoch, own uint64) error {
	switch other := subscriber.IncarnationOf(epoch); {
	case other > own:
		return fmt.Errorf("%w: it has incarnation %d, this one has %d", subscriber.ErrFenced, other, own)
	case other < own || subscriber.Restored(epoch):
		return fmt.Errorf("%w: the shard of the accounts was restored, and this exchange has not written there since", ErrShards)
	}
	return nil
}

// tryFence makes one attempt to fence all earlier exchanges after a start without the shards. Nothing is delivered until
// it succeeds. oldest is for the statistics; see subscriber.Tracker.Delayed.
func (x *Exchange) tryFence(ctx context.Context, last uint64) (f fencing, oldest map[string]int64, err error) {
	h, err := held.Open(x.config.OutboxDir, fenceCursor, x.config.Shards)
	if err != nil {
		return f, nil, err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	f, err = x.fence(ctx, fenceTimeout, last, false, nil, func(ctx context.Context, stored *survey) error {
		if own := x.outbox.Published(); stored.globalSeq() > own {
			return x.behind(stored.globalSeq(), own, "")
		}
		return x.compare(ctx, h, stored)
	})
	return f, h.Oldest(), err
}

// behind returns the error for an outbox that another exchange has overtaken.
func (x *Exchange) behind(stored, own uint64, although string) error {
	return fmt.Errorf("%w: the shards hold records up to global sequence number %d, the outbox %s ends with %d%s: "+
		journal.AnotherHasWritten+"; "+journal.AdviceMoveOutbox, ErrDiverged, stored, x.config.OutboxDir, own, although)
}

// openAll opens all streams with the first session of an incarnation, and returns their ends, which were before at the
// survey. wait bounds each call.
func openAll(ctx context.Context, c *client.Client, incarnation uint64, before streams.Ends, wait time.Duration) (ends streams.Ends, err error) {
	ends = make(streams.Ends)
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	for _, shard := range c.Map().Naming(maps.Keys(before)).Shards {
		rest := make([]record.Symbol, len(shard.Instruments))
		for i, name := range shard.Instruments {
			rest[i] = record.MustSymbol(name)
		}
		g.Go(func() error {
			for len(rest) > 0 {
				opened, err := openOwned(ctx, c, rest, subscriber.Epoch(incarnation, 0), wait)
				if err != nil {
					return err
				}
				mu.Lock()
				for i, res := range opened {
					end := streams.End{Symbol: rest[i], Seq: res.LastSeq, Epoch: res.Epoch, DeliveryEpoch: before[rest[i]].DeliveryEpoch}
					if res.LastRecord != nil {
						end.GlobalSeq = res.LastRecord.GlobalSeq
					}
					ends[end.Symbol] = end
				}
				mu.Unlock()
				rest = rest[len(opened):]
			}
			return nil
		})
	}
	return ends, g.Wait()
}

// openOwned is Client.OpenStreams, but retries for up to wait if the shard does not own the first stream. A new shard
// may not know its instruments yet; otherwise the shard map is wrong.
func openOwned(ctx context.Context, c *client.Client, syms []record.Symbol, epoch uint64, wait time.Duration) ([]client.OpenResult, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var refused error
	for {
		res, err := c.OpenStreams(ctx, syms, epoch)
		switch {
		case errors.Is(err, rpcerr.ErrNotOwner):
			refused = err
		case ctx.Err() != nil && refused != nil:
			return res, refused
		default:
			return res, err
		}
		select {
		case <-ctx.Done():
			return res, refused
		case <-time.After(notOwnedPause):
		}
	}
}

// deliverRest drains an outbox that has lost its tail. The shards hold records up to stored.
func (r *recovery) deliverRest(ctx context.Context, stored uint64) error {
	if r.empty() {
		return nil
	}
	if r.plan.route == byJournal {
		return r.passAll()
	}
	config := r.deliver()
	config.Ahead = stored
	s, err := subscriber.New(config)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	var run sync.WaitGroup
	run.Go(func() { _ = s.Run(running) }) // WaitDrained returns its errors
	err = sleep.UnlessStuck(ctx, r.config.StorageWait, func() uint64 { return s.Stats().Persisted }, s.WaitDrained)
	stop()
	run.Wait()
	switch {
	case errors.Is(err, subscriber.ErrMissing):
		return fmt.Errorf("%w: %w", ErrDiverged, err)
	case errors.Is(err, ErrDiverged):
		return err
	case err != nil:
		return fmt.Errorf("%w: the outbox must be drained before it can continue after the stored records: %w", ErrShards, err)
	}
	if r.stored.ends, err = readEnds(ctx, r.client, r.config.StorageWait); err != nil {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	return nil
}

// passAll moves the cursors past all records of the outbox, which the journal has.
func (r *recovery) passAll() error {
	former, err := subscriber.FormerCursorNames(r.config.OutboxDir, r.config.Shards)
	if err != nil {
		return err
	}
	for _, name := range append(former, subscriber.CursorNames(r.config.Shards)...) {
		reader, err := outbox.OpenReader(r.config.OutboxDir, name)
		if err != nil {
			return err
		}
		reader.SetCursor(reader.Published())
		if err := reader.Close(); err != nil {
			return err
		}
	}
	return nil
}

// Cut describes the records that a history cut voids.
type Cut struct {
	From    uint64 // global sequence number of the last record that counts
	To      uint64 // global sequence number of the last voided record
	Records map[record.Symbol]uint64
	Cause   error // what was missing
}

// cut voids the stored records after the first missing one, if the plan allows it. It writes a HistoryCut to each
// affected stream.
func (r *recovery) cut(b *rebuild.Rebuilder, cause error) error {
	if r.plan.route != byShards || b.Taken() != r.outbox.Published() {
		return cause // the outbox itself has records that do not fit
	}
	records := b.Cut(max(r.config.Clock(), b.Latest()))
	out := &Cut{From: b.GlobalSeq(), To: b.Taken(), Records: make(map[record.Symbol]uint64), Cause: cause}
	for i := range records {
		out.Records[records[i].Instrument] = records[i].HistoryCut().Records
	}
	if !r.plan.cuts {
		return fmt.Errorf("%w, so %s cannot be replayed. Either the shard map lacks a shard: add it. "+
			"Or records were lost with an outbox: bring that back, or void the later ones with --accept-loss", cause, out)
	}
	if !r.outbox.Reserve(len(records)) {
		return fmt.Errorf("%w; the outbox has no room for the %d records of the cut", cause, len(records))
	}
	for i := range records {
		slot := r.outbox.Next()
		if slot.GlobalSeq != records[i].GlobalSeq {
			return fmt.Errorf("%w; the outbox continues with record %d, not %d", cause, slot.GlobalSeq, records[i].GlobalSeq)
		}
		*slot = records[i]
	}
	r.outbox.Commit()
	for i := range records {
		if err := b.Add(&records[i]); err != nil {
			return err
		}
	}
	r.recovery.Cut = out
	if r.base == nil { // a standby's checkpoints, or the one that reach chose, include no voided record
		if err := r.checkpoints.Remove(); err != nil {
			return err
		}
	}
	r.config.Log.Warn("records are voided", "cut", out.String(), "cause", cause)
	return nil
}

// String says how many records of how many streams are voided.
func (c *Cut) String() string {
	n := uint64(0)
	for _, k := range c.Records {
		n += k
	}
	return fmt.Sprintf("%d stored records of %d streams, between %d and %d,", n, len(c.Records), c.From, c.To+1)
}

package succession

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// fenceTriesMax bounds a start's attempts to fence. Each retry uses a higher incarnation.
	fenceTriesMax = 8
	// callWait is how long a running exchange waits for an answer before it tries again.
	callWait = 5 * time.Second
	// notOwnedPause is the pause between retries while a shard does not know one of its instruments yet.
	notOwnedPause = 50 * time.Millisecond
	// The pause between two attempts of FenceLater doubles within these bounds.
	fencePauseMin, fencePauseMax = 10 * time.Millisecond, time.Second
)

// fence makes sure that no earlier exchange can write any more. That would also stop an exchange that ought to continue,
// so each attempt surveys and decides first.
func (s *start) fence(ctx context.Context) (err error) {
	for try := 1; ; try++ {
		if s.found == nil {
			done := s.doing(Asking)
			s.found, err = s.survey(ctx, s.patience(), s.doubts)
			if done(); isAny(err, context.DeadlineExceeded, lineage.ErrForeign) { // a foreign shard counts as a dead one
				return awayError{unreachable(err)}
			} else if err != nil {
				return unreachable(err)
			}
		}
		if err := s.consider(ctx); err != nil {
			return err
		}
		if s.mustAwaitLake(max(s.stored.end, s.published)) {
			if err := s.awaitLake(ctx); err != nil {
				return err
			}
			s.found = nil
			continue
		}
		if err := s.checkMigration(ctx); err != nil {
			return err
		}
		if err := s.checkVacant(ctx); err != nil {
			return err
		}
		// A stream can be opened with an incarnation's first session only once, so two exchanges can never both fence
		// with the same incarnation.
		incarnation := max(s.last, s.found.incarnation(journal.LastIncarnation), s.found.journal.Site().GetIncarnation()) + 1
		before := s.found
		if s.found, err = s.openStorage(ctx, incarnation); err == nil {
			if s.announce(incarnation); !s.found.same(before) {
				if err := s.consider(ctx); err != nil {
					return err
				}
			}
			err = s.register(ctx)
		}
		switch refused := rpcerr.FromError(err); {
		case err == nil:
			return nil
		case try == fenceTriesMax || !isAny(err, rpcerr.ErrFenced, rpcerr.ErrGap, rpcerr.ErrNotLeader, errJournalChanged):
			return awayError{fmt.Errorf("%w: fence earlier exchanges: %w", ErrShards, err)}
		case refused != nil:
			s.last = max(s.last, journal.IncarnationOf(refused.Epoch))
		}
		s.found = nil
	}
}

var errJournalChanged = errors.New("the journal has begun, was sealed or was named meanwhile")

// openStorage opens the journal, and returns what storage holds from then on. If the journal is not open, it opens all
// streams first; see journal.Config.Establish.
func (s *start) openStorage(ctx context.Context, incarnation uint64) (_ *survey, err error) {
	fenced, was, epoch := *s.found, s.found.journal, journal.Epoch(incarnation, 0)
	if !was.IsOpen() {
		if fenced.ends, err = s.openStreams(ctx, epoch); err != nil {
			return nil, err
		}
	}
	fenced.journal, err = s.Journal(s.patience()).Storage.Open(ctx, &storagepb.JournalOpenRequest{
		Epoch: epoch, Conditional: !s.takeover && s.published > 0, Seq: was.Seq, Chain: was.Chain, // only own records can disagree with new ones
	})
	if err == nil && (fenced.journal.Status != was.Status || fenced.journal.GetIdentity().Name() != was.GetIdentity().Name()) {
		err = errJournalChanged
	}
	return &fenced, err
}

// openStreams opens all streams, and returns their ends.
func (s *start) openStreams(ctx context.Context, epoch uint64) (history.Ends, error) {
	ends := maps.Clone(s.found.ends)
	var mu sync.Mutex
	g, ctx := s.Host.Group(ctx)
	for _, shard := range s.Shards.Map().Naming(maps.Keys(ends)).Shards {
		var rest []record.Symbol
		for _, name := range slices.Sorted(slices.Values(shard.Instruments)) {
			rest = append(rest, record.MustSymbol(name))
		}
		g.Go(func() error {
			for len(rest) > 0 {
				opened, err := s.openOwned(ctx, rest, epoch)
				if err != nil {
					return err
				}
				mu.Lock()
				for i, res := range opened {
					end := ends[rest[i]]
					if end.Symbol, end.Seq = rest[i], res.LastSeq; res.LastRecord != nil {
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

// openOwned is Shards.OpenStreams, but retries if the shard does not own the first stream. A new shard may not know its
// instruments yet; otherwise the shard map is wrong.
func (s *start) openOwned(ctx context.Context, syms []record.Symbol, epoch uint64) (res []client.OpenResult, refused error) {
	ctx, cancel := s.Host.WithTimeout(ctx, s.patience())
	defer cancel()
	for more := true; more; more = s.Host.Sleep(ctx, notOwnedPause) {
		switch res, err := s.Shards.OpenStreams(ctx, syms, epoch); {
		case errors.Is(err, rpcerr.ErrNotOwner):
			refused = err
		case ctx.Err() == nil || refused == nil:
			return res, err
		}
	}
	return nil, refused
}

// checkVacant returns an error if the last writer is alive, unless this exchange may displace it.
func (s *start) checkVacant(ctx context.Context) error {
	last := s.found.incarnation(func(epoch uint64) uint64 {
		if journal.Restored(epoch) {
			return 0
		}
		return journal.IncarnationOf(epoch)
	})
	if last <= s.found.journal.Site().GetIncarnation() { // there was none, or it was the follower of a replica
		return nil
	}
	if last == s.dead || s.MayDisplace == nil || s.MayDisplace(last) {
		return nil
	}
	ctx, cancel := s.Host.WithTimeout(ctx, 2*presence.Silence+s.patience())
	defer cancel()
	defer s.doing(Watching)()
	switch err := presence.Check(ctx, s.Host, s.Shards, s.self, last); {
	case errors.Is(err, presence.ErrOccupied) && s.engine:
		return fmt.Errorf("%w: stop it first; the option Displace (--displace) takes its place, and loses what it has not delivered", err)
	case errors.Is(err, presence.ErrOccupied):
		return fmt.Errorf("%w: stop it first, or pair the two with --partner; --displace takes its place, and loses what it has not delivered", err)
	case err != nil:
		return awayError{unreachable(err)}
	}
	s.dead = last
	return nil
}

// doing shows no progress in FenceLater, when the exchange trades already.
func (s *start) doing(p Phase) (done func()) {
	if s.known == nil {
		return func() {}
	}
	return s.Config.doing(p)
}

// FenceLater fences and admits a subscriber after a start without storage. It tells delayed the outcome of each attempt.
// If it returns an error, the exchange must stop.
func (w *Writer) FenceLater(ctx context.Context, delayed func(error)) error {
	var loggedAt time.Time
	for pause := fencePauseMin; ctx.Err() == nil; pause = min(2*pause, fencePauseMax) {
		err := w.tryFence(ctx)
		switch delayed(err); {
		case err == nil:
			w.Log.Info("the shards are back, and all earlier exchanges are fenced", "incarnation", w.fenced)
			return nil
		case isAny(err, journal.ErrDiverged, presence.ErrOccupied, ErrReplica):
			return err
		case ctx.Err() == nil && w.Host.Since(loggedAt) >= w.StorageWait:
			loggedAt = w.Host.Now()
			w.Log.Warn("nothing is delivered until the shards are back", "error", err)
		}
		w.Host.Sleep(ctx, w.Host.Jitter(pause))
	}
	return nil
}

// tryFence leaves a journal that is not open to the subscriber, because the exchange has its state already.
func (w *Writer) tryFence(ctx context.Context) error {
	if err := w.outbox.Hold(); err != nil {
		return err
	}
	s := &start{Writer: w, from: w.emptyBase(""), facts: facts{dir: w.OutboxDir, label: w.Permit().Label, init: true}}
	s.noteFiles()
	if err := errors.Join(s.fence(ctx), w.outbox.Release()); err != nil {
		return err
	}
	if err := w.yield(ctx); err != nil { // the permit lets this exchange get a lease
		return err
	}
	return w.amend(func(p *Permit) {
		p.Incarnation, p.Label = w.fenced, Label{History: s.plan.history}
	})
}

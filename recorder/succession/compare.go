package succession

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// compare checks that outbox and storage have the same records, as far as both have them. The same name is not enough:
// a successor reuses the numbers of records that never became durable.
func (s *start) compare(ctx context.Context) (err error) {
	if s.oldest == s.published {
		return s.checkJournalNamed()
	}
	defer s.doing(Comparing)()
	own, state := &witness{Records: s.outbox}, s.found.journal
	if state.Seq > 0 {
		_, err = s.compareJournal(ctx, own, state)
	}
	if err == nil && !own.compared {
		err = s.checkJournalNamed()
	}
	acknowledged := own.Acknowledged()
	unproven := s.stored.end > 0 && (s.label.History == "") != (s.stored.history == "")
	switch {
	case err != nil:
	case s.found.ends != nil:
		err = CompareShards(ctx, s.source(), own, s.found.ends, s.StorageWait)
	case !own.compared && (unproven || acknowledged < min(state.End, s.published)):
		err = s.compareBefore(ctx, own, state)
	}
	if err == nil && unproven && !own.compared {
		err = foreignOutbox(&lineage.ForeignError{Part: "the outbox " + s.dir, Own: s.stored.history, Found: s.label.History})
	}
	return cmp.Or(own.Err(), unreachable(err))
}

// checkJournalNamed refuses an open journal without a name in a history that has one. It runs unless that journal has
// shown a record of the outbox. What the other shards hold says nothing about it.
func (s *start) checkJournalNamed() error {
	state, own := s.found.journal, s.plan.history
	if s.takeover {
		own = s.baseHistory
	}
	if own == "" || s.label.Provisional || !state.IsOpen() || state.GetIdentity().Name() != "" {
		return nil
	}
	return refuse("%w: put back the right volume of its shard or of the outbox, or restore that shard", &lineage.ForeignError{Part: "the journal", Own: own})
}

// witness notes whether the outbox had a record to compare. An empty overlap proves nothing.
type witness struct {
	Records
	compared bool
}

func (w *witness) At(globalSeq uint64) (*record.Record, bool) {
	r, has := w.Records.At(globalSeq)
	w.compared = w.compared || has
	return r, has
}

// compareJournal returns how far the journal has the outbox's records. It compares from the last acknowledged one on.
func (c *Config) compareJournal(ctx context.Context, own Records, state *journal.State) (uint64, error) {
	acknowledged := own.Acknowledged()
	through := min(state.End, own.Published())
	after := max(max(min(acknowledged, through), 1)-1, state.Start, own.Oldest())
	return journal.Compare(ctx, sealedToo{c.Journal(c.StorageWait).Storage}, after, through, own.At)
}

// sealedToo reads a journal whether it is open or sealed.
type sealedToo struct{ journal.Storage }

func (s sealedToo) Read(ctx context.Context, r client.JournalRange, yield client.Yield) (*journal.State, error) {
	r.Sealed = true
	return s.Storage.Read(ctx, r, yield)
}

// compareBefore asks a shard for the outbox's last record before the journal, if the journal has none to compare.
func (c *Config) compareBefore(ctx context.Context, own Records, state *journal.State) error {
	r, has := own.At(min(state.End, own.Published()))
	if !has {
		return nil
	}
	stored, err := c.recordAt(ctx, r.Instrument, r.Seq)
	if err != nil && !errors.Is(err, rpcerr.ErrTrimmed) || stored == *r {
		return err
	}
	return refuse("the journal begins after record %d, but the shards lack what the outbox has as record %d: "+
		"%w; "+journal.AdviceMoveOutbox, state.Start, r.GlobalSeq, journal.ErrAnotherHasWritten)
}

// CompareShards compares the outbox with the last record of each stream, and with all that is stored from the first
// undelivered record on. wait limits the time without progress; after that the error wraps sleep.ErrStuck.
func CompareShards(ctx context.Context, src history.Source, own Records, ends history.Ends, wait time.Duration) error {
	var progress atomic.Uint64
	delivered := own.Acknowledged()
	published := own.Published()
	return Diverged(sleep.UnlessStuckOn(ctx, src.Host, wait, progress.Load, func(ctx context.Context) (err error) {
		var parts []history.Part
		if delivered < published {
			if parts, err = src.From(ctx, ends, delivered+1, func() { progress.Add(1) }); err != nil {
				return err
			}
		}
		for _, p := range ends.All() {
			if p.First = p.Seq; p.Seq > p.Trimmed && p.GlobalSeq > own.Oldest() && p.GlobalSeq <= delivered {
				parts = append(parts, p)
			}
		}
		stored := src.Open(ctx, parts)
		defer stored.Close()
		for ; ; progress.Add(1) {
			r, err := stored.Next()
			if errors.Is(err, io.EOF) {
				return own.Err()
			} else if err != nil {
				return err
			}
			switch kept, has := own.At(r.GlobalSeq); {
			case has && *kept != *r:
				return refuse("record %d in the shard of %s is not what the outbox has in its place: %s: %w; "+
					journal.AdviceMoveOutbox+", or "+journal.AdviceOwnShards, r.GlobalSeq, r.Instrument, strings.Join(r.Diff(kept), ", "), journal.ErrAnotherHasWritten)
			case r.GlobalSeq > published && r.Type == record.TypeHistoryCut && r.HistoryCut().From < published:
				return refuse("another exchange has voided records %d to %d, of which the outbox still holds some; "+journal.AdviceMoveOutbox,
					r.HistoryCut().From+1, r.HistoryCut().To)
			}
		}
	}))
}

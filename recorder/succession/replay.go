package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/statefile"
)

// progressRecords is how many records are applied between two progress reports.
const progressRecords = 1 << 10

// Replay applies src to its end. It compares the state with known as it passes that, unless known is nil. The caller
// checks b.End.
func Replay(ctx context.Context, b Replayer, src ordered.Source, known *statefile.State, progress func(done uint64)) error {
	passes := func(globalSeq uint64) error {
		if known == nil || globalSeq == 0 || globalSeq != known.GlobalSeq || errors.Is(b.End(), ordered.ErrGap) {
			return nil
		}
		return known.Compare(b)
	}
	if err := passes(b.GlobalSeq()); err != nil {
		return err
	}
	done := uint64(0)
	progress(done)
	return b.AddAll(ctx, src, func(r *record.Record) error {
		if done++; done%progressRecords == 0 {
			progress(done)
		}
		return passes(r.GlobalSeq)
	})
}

// replaysOutbox reports whether the replay needs no stored record.
func (s *start) replaysOutbox() bool {
	return s.plan.route == offline || s.plan.route == resume && s.base < s.found.journal.Start && s.needsStorage() == ""
}

// replay rebuilds the exchange up to where the outbox ends.
func (s *start) replay(ctx context.Context) (err error) {
	if s.replayed = true; s.engine {
		ends := maps.Clone(s.found.ends)
		if err := s.source().AddReleased(ctx, ends); err != nil {
			return err
		}
		if ends.Records() != ends.GlobalSeq() { // the journal must not begin after a gap
			return ErrGaps(ends, s.published)
		}
		return nil
	}
	b, began, known := s.from.books, s.Host.Now(), s.known
	if s.takeover || s.acceptLoss {
		known = nil // its state may include lost records
	}
	if !s.takeover {
		s.Checkpoint = s.base
	}
	before, lastSeqs := b.Records(), b.LastSeqs()
	s.checkpointed.Store(new(journal.NewKnown(s.base, lastSeqs)))
	run := func(ctx context.Context) error {
		src, err := s.sources(ctx, lastSeqs)
		if err != nil {
			return err
		}
		defer src.Close()
		return Replay(ctx, b, src, known, func(done uint64) {
			if s.progress.Add(1); s.Replayed != nil {
				s.Replayed(done, max(s.published, s.base)-s.base)
			}
		})
	}
	if s.FromOutbox = s.replaysOutbox(); s.FromOutbox {
		err = run(ctx)
	} else {
		err = sleep.UnlessStuckOn(ctx, s.Host, s.StorageWait, s.progress.Load, run)
	}
	if isAny(err, sleep.ErrStuck, ErrIncomplete, history.ErrNoAnswer) {
		return fmt.Errorf("%w, and this start needs them: %w", ErrShards, err)
	}
	if err == nil && b.End() != nil {
		err = s.cut(b)
	}
	if err == nil && known != nil {
		err, s.StateChecked = known.Reached(b.GlobalSeq()), known.Checked()
	}
	if err != nil {
		return Diverged(err)
	}
	if published := s.outbox.Published(); b.GlobalSeq() != published {
		return refuse("the records end with global sequence number %d, the outbox with %d", b.GlobalSeq(), published)
	}
	s.Rebuilt, s.Records, s.ReplayTook = b, b.Records()-before, s.Host.Since(began)
	s.noteDelivered(b)
	return s.checkMapped(b)
}

// noteDelivered notes where the streams end in the delivered records. The outbox need not reach back to the checkpoint,
// and a repair must notice if a shard loses records in between.
func (s *start) noteDelivered(b Books) {
	delivered := s.outbox.Acknowledged()
	if delivered <= s.base {
		return
	}
	last := b.LastSeqs()
	for g := b.GlobalSeq(); g > delivered; g-- {
		r, has := s.outbox.At(g)
		if !has {
			return
		}
		last[r.Instrument] = r.Seq - 1
	}
	s.checkpointed.Store(new(journal.NewKnown(delivered, last)))
}

// ErrGaps returns the error for shards that lack some of a foreign engine's records.
func ErrGaps(ends history.Ends, published uint64) error {
	return refuse("the shards hold %d of %d records: correct the shard map, or restore the shards from the lake", ends.Records(), published)
}

// sources returns the stored records after the first state, and then the outbox's.
func (s *start) sources(ctx context.Context, lastSeqs map[record.Symbol]uint64) (*history.Reader, error) {
	if s.FromOutbox {
		return s.source().Open(ctx, nil, &outboxSource{s.outbox, s.base}), nil
	}
	end := s.found.end()
	own := &outboxSource{s.outbox, max(end, s.base, s.oldest)}
	switch {
	case s.plan.route == resume && s.base >= end: // as after a clean stop
		return s.source().Open(ctx, nil, own), nil
	case s.plan.route == resume:
		return s.follow(s.from, lastSeqs).Until(ctx, end, own), nil
	}
	parts, err := s.found.ends.After(lastSeqs)
	if err != nil {
		return nil, err
	}
	return s.source().Open(ctx, parts, own), nil
}

// outboxSource yields an outbox's records after a position.
type outboxSource struct {
	outbox journal.Kept
	after  uint64
}

func (o *outboxSource) Next() (*record.Record, error) {
	if o.after++; o.after > o.outbox.Published() {
		return nil, io.EOF
	}
	if r, has := o.outbox.At(o.after); has {
		return r, nil
	}
	return nil, cmp.Or(o.outbox.Err(), fmt.Errorf("%w: it lacks record %d", ErrIncomplete, o.after))
}

// checkMapped returns an error if the shard map lacks a stream with records. Nobody would deliver there.
func (s *start) checkMapped(b Books) error {
	for sym, seq := range b.UndelistedSeqs() { // the others outnumber them within weeks
		switch shard := s.Shards.ShardOf(sym.String()); {
		case seq == 0 || s.plan.route == offline || shard == nil && b.Delisted(sym):
		case shard == nil:
			err := fmt.Errorf("no shard has %s, which had %d records before: %w: the shard map lacks a shard, or this instrument: add it", sym, seq, ordered.ErrGap)
			return Diverged(s.Shards.Map().Explain(sym.String(), err))
		}
	}
	return nil
}

// Cut describes the records that a history cut voids.
type Cut struct {
	From    uint64 // global sequence number of the last record that counts
	To      uint64 // and of the last voided one
	Records map[record.Symbol]uint64
	Cause   error // what was missing
}

// String says how many records of how many streams are voided.
func (c *Cut) String() string {
	n := uint64(0)
	for _, k := range c.Records {
		n += k
	}
	return fmt.Sprintf("%d stored records of %d streams, between %d and %d,", n, len(c.Records), c.From, c.To+1)
}

// cut voids the stored records after the first missing one, if the plan allows it.
func (s *start) cut(b Books) error {
	cause := b.End()
	if s.plan.route != establish || b.Taken() != s.outbox.Published() {
		return cause // the outbox itself has records that do not fit
	}
	records := b.Cut(max(s.Clock(), b.Latest()))
	cut := &Cut{From: b.GlobalSeq(), To: b.Taken(), Records: make(map[record.Symbol]uint64), Cause: cause}
	for i := range records {
		cut.Records[records[i].Instrument] = records[i].HistoryCut().Records
	}
	if !s.plan.cuts {
		return fmt.Errorf("%w, so %s cannot be replayed. If the shard map lacks a shard, add it. Otherwise bring back the outbox that has the missing ones, "+
			"or restore their shard from the lake. Only if no copy is left, void the later ones with --accept-loss", cause, cut)
	}
	if err := s.Checkpoints.RemoveAfter(cut.From); err != nil {
		return err
	}
	if !s.outbox.Reserve(len(records)) {
		return fmt.Errorf("%w; the outbox has no room for the %d records of the cut", cause, len(records))
	}
	for i := range records {
		if err := b.Add(&records[i]); err != nil {
			return err
		}
		*s.outbox.Next() = records[i]
	}
	s.outbox.Commit()
	s.Cut = cut
	s.Log.Warn("records are voided", "cut", cut.String(), "cause", cause)
	return nil
}

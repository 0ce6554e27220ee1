package sim

import (
	"cmp"
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// These follow the epochs of package subscriber.
const (
	incarnationShift   = 32
	tenureSessions     = 1 << 16
	incarnationsPassed = 100
)

func incarnationOf(epoch uint64) uint64 { return epoch >> incarnationShift }

func restored(epoch uint64) bool { return uint32(epoch) != 0 && uint32(epoch) < tenureSessions }

func lastIncarnation(epoch uint64) uint64 {
	if restored(epoch) {
		return incarnationOf(epoch) + incarnationsPassed
	}
	return incarnationOf(epoch)
}

var errChanged = errors.New("the journal has begun or was sealed meanwhile")

// survey is what storage holds: an open journal, or else all streams.
type survey struct {
	journal *journal.State
	stores  []store
}

func (s survey) end() (end uint64) {
	if s.journal.IsOpen() {
		return s.journal.End
	}
	for i := range s.stores {
		end = max(end, s.stores[i].newest())
	}
	return end
}

func (s survey) incarnation() uint64 {
	last := lastIncarnation(s.journal.Epoch)
	for i := range s.stores {
		last = max(last, lastIncarnation(s.stores[i].epoch()))
	}
	return last
}

func (x *exchange) survey(ctx context.Context) (s survey, err error) {
	if s.journal, err = x.State(ctx); s.journal.IsSealed() {
		err = x.salvage(ctx)
	}
	if err == nil && !s.journal.IsOpen() {
		s.stores, err = x.fetchAll(ctx)
	}
	return s, err
}

// salvage runs Salvage. Unless records are lost, the shards must then have all that the sealed journal has.
func (x *exchange) salvage(ctx context.Context) error {
	before, began, whole := x.journal(), x.now, len(x.lost) == 0
	err := x.config(0).Salvage(ctx, shardNames)
	if err == nil && whole && x.damagedAt < began && before.IsSealed() {
		for _, r := range x.final.through(before.End) {
			if !x.inShard(&r) {
				x.fail("salvage", "record %d is left in the sealed journal", r.GlobalSeq)
			}
		}
	}
	return err
}

// fence follows the exchange's method of that name. It returns what storage holds afterwards.
func (x *exchange) fence(ctx context.Context) (s survey, err error) {
	if s, err = x.survey(ctx); err == nil {
		err = x.agree(ctx, s)
	}
	if err != nil {
		return s, err
	}
	was, incarnation := s.journal, max(x.incarnation, s.incarnation())+1
	if x.outbox != nil && was.IsOpen() && was.End < x.outbox.durable {
		return s, cmp.Or(x.config(incarnation).Seal(ctx), errChanged)
	}
	for i := range s.stores {
		if s.stores[i], err = x.dial(ctx, x.shards[i]).openStreams(incarnation << incarnationShift); err != nil {
			return s, err
		}
	}
	s.journal, err = x.Open(ctx, &storagepb.JournalOpenRequest{Epoch: incarnation << incarnationShift, Conditional: x.outbox != nil, Seq: was.Seq, Chain: was.Chain})
	if err != nil || s.journal.Status != was.Status {
		return s, cmp.Or(err, errChanged)
	}
	x.incarnation = incarnation
	x.note(x.name, "fenced", incarnation)
	if !s.journal.IsOpen() && s.end() == 0 && len(x.checkpoint) == 0 && (x.outbox == nil || x.outbox.durable == 0) {
		if err = x.config(incarnation).Begin(ctx, shardNames, func(context.Context) (uint64, error) { return 0, nil }); err == nil {
			s, err = x.survey(ctx)
		}
		if err != nil {
			return s, err
		}
	}
	return s, x.agree(ctx, s)
}

func (c connection) openStreams(epoch uint64) (store, error) {
	var held store
	err := c.call("open streams", func() error {
		err := c.shard.openStreams(epoch)
		held = c.shard.store
		return err
	})
	return held, err
}

// agree checks that outbox and storage have the same history, and all that storage knows to be final.
func (x *exchange) agree(ctx context.Context, s survey) (err error) {
	final := s.journal.End
	for i := range s.stores {
		final = max(final, s.stores[i].delivered.position)
	}
	switch o := x.outbox; {
	case final > s.end() && (o == nil || final > o.Published()):
		err = journal.ErrMissing
	case o == nil:
	case s.end() > o.Published():
		err = journal.ErrDiverged
	case s.journal.IsOpen():
		after := max(max(min(o.durable, s.end()), 1)-1, s.journal.Start, o.recycled)
		if _, err = journal.Compare(ctx, x, after, s.end(), o.At); err == nil {
			err = (&journal.Config{Storage: x}).CompareBase(ctx, s.journal, o.durable, o.At)
		}
	default:
		for i := range s.stores {
			err = cmp.Or(err, o.compare(&s.stores[i]))
		}
	}
	return err
}

// compare checks the last record of each stream.
func (o *outbox) compare(s *store) error {
	for i := range s.streams {
		if last := s.streams[i].records.last(); last.Seq > 0 && !o.records.has(&last) {
			return journal.ErrDiverged
		}
	}
	return nil
}

// replay reads all that is stored, and begins an outbox after it.
func (x *exchange) replay(ctx context.Context, s survey, r *reader) error {
	x.known = r.records
	if err := r.read(ctx, false); err != nil || r.records.end() != s.end() {
		return cmp.Or(err, journal.ErrMissing)
	}
	if !s.journal.IsOpen() && merged(s.stores, 0).whole().end() != s.end() {
		return journal.ErrMissing
	}
	x.outbox = &outbox{host: x.host, records: r.records.through(s.end()), seqs: r.records.lastSeqs(), recycled: s.end(), durable: s.end()}
	return nil
}

// writes follows Exchange.Writes. It first notes what is owed.
func (x *exchange) writes(ctx context.Context, owed uint64) error {
	own := x.incarnation
	state, err := x.onJournal(ctx, "renew", func(s *shard) error {
		if state := x.journal(); owed == 0 || !state.IsOpen() || state.Published == owed {
			return nil
		}
		s.entry()
		return s.published.set(own<<incarnationShift, owed)
	})
	if err != nil {
		return err
	}
	switch epoch := state.Epoch; {
	case incarnationOf(epoch) > own:
		return journal.ErrFenced
	case incarnationOf(epoch) < own || !state.IsOpen():
		return errEpoch
	}
	return nil
}

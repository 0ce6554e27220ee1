package store

import (
	"cmp"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// Mark is a position that a shard keeps for the journal. It is stored as a stream without records, in the epoch and the
// last global sequence number, so snapshots and replays treat it like any stream.
type Mark record.Symbol

// The marks.
var (
	Delivered = Mark(record.MustSymbol("__DELIVERED__")) // the shard has all its records up to here
	Exported  = Mark(record.MustSymbol("__EXPORTED__"))  // see storagepb.JournalState
	Published = Mark(record.MustSymbol("__PUBLISHED__")) // see storagepb.JournalState
)

var (
	journalStream = record.MustSymbol(record.JournalStream)
	reserved      = [sharddir.ReservedStreams]record.Symbol{journalStream, record.Symbol(Delivered), record.Symbol(Exported), record.Symbol(Published)}
)

// IsReserved reports whether sym names the journal or a mark. Owned and Instruments omit these, and SetOwned keeps them.
func IsReserved(sym record.Symbol) bool { return sym[0] == '_' && slices.Contains(reserved[:], sym) }

// Reserve creates the journal's stream and the marks, unless they exist. FSM goroutine only.
func (s *Shard) Reserve(index uint64) error {
	return s.SetOwned(index, append(s.Owned(), reserved[:]...))
}

// HasReserved reports whether Reserve was called.
func (s *Shard) HasReserved() bool { return s.owned.Load().hasReserved() }

func (o *ownedSet) hasReserved() bool { return o.bySymbol.get(journalStream) != nil }

// Mark returns a mark and the epoch of its writer, or zeros.
func (s *Shard) Mark(m Mark) (position, epoch uint64) {
	in := s.owned.Load().bySymbol.get(record.Symbol(m))
	if in == nil {
		return 0, 0
	}
	v := in.view.Load()
	return v.lastGlobalSeq, v.epoch
}

// SetMark sets a mark. It fails with CODE_FENCED if it was set with a higher epoch. FSM goroutine only.
func (s *Shard) SetMark(index uint64, m Mark, epoch, position uint64) error {
	if err := s.writable(); err != nil {
		return err
	}
	defer s.noteApplied(index)
	in, err := s.findToWrite(index, record.Symbol(m))
	if err != nil {
		return err
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	v := *in.view.Load()
	switch {
	case index <= v.index:
		return nil
	case epoch < v.epoch:
		return in.fenced(&v, "a writer with epoch %d has replaced epoch %d", v.epoch, epoch)
	}
	v.index, v.epoch, v.lastGlobalSeq = index, epoch, position
	in.publish(&v)
	return nil
}

// Deliver stores batches of different instruments as Append does, and sets the mark Delivered to before. A batch with a
// higher epoch opens its stream. It returns the first refusal. FSM goroutine only.
//
// Each stream decides by itself, because in a replay some streams are ahead of others. That is why the mark cannot
// depend on these batches.
func (s *Shard) Deliver(index, epoch, before uint64, batches []record.Batch) error {
	return s.DeliverAfter(0, index, epoch, before, batches)
}

// DeliverAfter is Deliver from a sender that knew a storagepb.MoveState.LastArrival. If streams have arrived since, it has
// passed their records by, and so does not move the mark.
func (s *Shard) DeliverAfter(arrival, index, epoch, before uint64, batches []record.Batch) error {
	var refused error
	for i := range batches {
		if err := s.awaitRoom(index); err != nil {
			return err
		}
		_, err := s.append(index, &batches[i], true)
		if err != nil && rpcerr.FromError(err) == nil {
			return err
		}
		refused = cmp.Or(refused, err)
	}
	if arrival != s.Moves().GetLastArrival() {
		s.noteApplied(index)
		return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "streams have arrived in the shard: connect again")
	}
	return cmp.Or(s.SetMark(index, Delivered, epoch, before), refused)
}

// OpenJournalAt is OpenStream for the journal. It fails with CODE_GAP unless the stream ends with this seq and chain.
func (s *Shard) OpenJournalAt(index, epoch, seq uint64, chain uint32) (OpenResult, error) {
	if st, err := s.Stats(journalStream); err == nil && index > st.Index && (st.LastSeq != seq || st.Chain != chain) {
		s.noteApplied(index)
		return OpenResult{}, rpcerr.New(storagepb.Code_CODE_GAP, "the journal has changed since seq %d: read it again", seq)
	}
	return s.OpenStream(index, journalStream, epoch)
}

// LastRecords returns the last record of each instrument that has one, and the highest epoch of all instruments and
// deliveries.
func (s *Shard) LastRecords() (last []record.Record, epoch uint64) {
	_, epoch = s.Mark(Delivered)
	for _, in := range s.owned.Load().served() {
		v := in.view.Load()
		if epoch = max(epoch, v.epoch); v.lastRecord != nil {
			last = append(last, *v.lastRecord)
		}
	}
	return last, epoch
}

// PlanJournalTrim is PlanTrim for the journal, of which nobody has an identical copy.
func (s *Shard) PlanJournalTrim(seq uint64) (StreamTrim, error) {
	in, err := s.find(journalStream)
	if err != nil {
		return StreamTrim{}, err
	}
	t, err := s.describe(in, seq)
	t.Where = "the instruments' shards"
	return StreamTrim{Instrument: journalStream, Trim: t}, s.read(err)
}

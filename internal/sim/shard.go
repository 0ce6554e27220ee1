package sim

import (
	"cmp"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/journal/frame"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Stream i belongs to shard i % shardCount. Shard 0 has the accounts and the journal.
const (
	shardCount  = 3
	streamCount = 6
	memberCount = 3
	// entriesLostMax is how far the survivor of a lost quorum may lag.
	entriesLostMax = 24
)

var (
	shardNames = []string{"s0", "s1", "s2"}
	symbols    = []record.Symbol{
		record.MustSymbol(record.AccountStream), record.MustSymbol("A"), record.MustSymbol("B"),
		record.MustSymbol("C"), record.MustSymbol("D"), record.MustSymbol("E"),
	}
)

func streamOf(r *record.Record) int { return slices.Index(symbols, r.Instrument) }

// A shard's refusals.
var (
	errEpoch = errors.New("refused: another epoch is open")
	errGap   = errors.New("refused: the stream ends elsewhere")
	errFull  = errors.New("refused: the disk is full")
)

// shard models a Raft group of storage nodes as one linearizable state.
type shard struct {
	*world
	store
	index    int
	earlier  []store // before each of the last entries
	timeline uint64
	leader   process
	hints    [memberCount]mark // the last delivery to each member, in its memory

	downUntil, fullUntil time.Duration
}

// process names a member between two restarts.
type process struct{ member, boot int }

// store is the replicated state. Records are only appended, so a copy is a snapshot.
type store struct {
	streams                        [streamCount]stream
	carriers                       stream
	chain                          uint32
	trimmed                        uint64
	delivered, exported, published mark
}

type mark struct{ epoch, position uint64 }

func (m *mark) set(epoch, position uint64) error {
	if epoch < m.epoch {
		return errEpoch
	}
	*m = mark{epoch, position}
	return nil
}

type stream struct {
	epoch   uint64
	records history
}

func (s *stream) open(epoch uint64) error {
	if epoch <= s.epoch {
		return errEpoch
	}
	s.epoch = epoch
	return nil
}

func (s *stream) append(epoch uint64, rs []record.Record, opens bool) error {
	switch {
	case epoch < s.epoch || epoch > s.epoch && !opens:
		return errEpoch
	case rs[0].Seq != s.records.end()+1:
		return errGap
	}
	s.epoch, s.records = epoch, append(s.records, rs...)
	return nil
}

// epoch returns the highest epoch of all instruments and deliveries.
func (s *store) epoch() uint64 {
	epoch := s.delivered.epoch
	for i := range s.streams {
		epoch = max(epoch, s.streams[i].epoch)
	}
	return epoch
}

// newest returns the highest global sequence number in the instruments' streams.
func (s *store) newest() (globalSeq uint64) {
	for i := range s.streams {
		globalSeq = max(globalSeq, s.streams[i].records.last().GlobalSeq)
	}
	return globalSeq
}

// entry must precede each change of the store.
func (s *shard) entry() {
	s.earlier = append(s.earlier[max(0, len(s.earlier)+1-entriesLostMax):], s.store)
}

func (s *shard) restart() { s.leader.boot, s.hints = s.leader.boot+1, [memberCount]mark{} }

// replace restarts the shard with another store.
func (s *shard) replace(with store, timeline uint64) {
	for i := range with.streams {
		with.streams[i].records = slices.Clip(with.streams[i].records)
	}
	with.carriers.records = slices.Clip(with.carriers.records)
	s.store, s.earlier, s.timeline = with, nil, timeline
	s.restart()
	s.noteDamage()
}

// state follows storagenode's journalOf.
func (s *shard) state() (*journal.State, frame.Carriers) {
	rs := s.carriers.records
	state := &journal.State{Timeline: s.timeline, Epoch: s.carriers.epoch, Seq: rs.end(), Chain: s.chain}
	if len(rs) == 0 {
		return state, frame.Carriers{}
	}
	tip, err := frame.TipOf(&rs[len(rs)-1])
	s.must(err)
	carriers := frame.Carriers{First: max(tip.Origin, s.trimmed+1), Last: rs.end(), At: func(seq uint64) (record.Record, error) { return rs[seq-1], nil }}
	state.Status = storagepb.JournalStatus_JOURNAL_STATUS_OPEN
	if tip.Sealed || tip.Timeline != s.timeline {
		state.Status = storagepb.JournalStatus_JOURNAL_STATUS_SEALED
	}
	state.Start, state.End, state.Origin, state.Time = frame.EndOf(&rs[carriers.First-1]), tip.End, tip.Origin, tip.Time
	state.Bytes, state.Exported = (carriers.Last+1-carriers.First)*record.BodySize, s.exported.position
	if incarnationOf(s.published.epoch) == incarnationOf(state.Epoch) {
		state.Published = s.published.position
	}
	return state, carriers
}

// journal returns the journal's true state, without a call.
func (w *world) journal() *journal.State {
	state, _ := w.shards[0].state()
	return state
}

func (s *shard) openJournal(r *storagepb.JournalOpenRequest) error {
	switch {
	case s.carriers.epoch == 0 && !r.Create:
		return nil
	case r.Conditional && (r.Seq != s.carriers.records.end() || r.Chain != s.chain):
		return errGap
	}
	s.entry()
	return s.carriers.open(r.Epoch)
}

func (s *shard) appendFrame(batch []byte) error {
	if s.fullUntil > s.now {
		return errFull
	}
	b, err := record.ParseBatch(batch)
	if s.must(err); err != nil {
		return err
	}
	s.entry()
	if err := s.carriers.append(b.Epoch, b.Records, false); err != nil {
		return err
	}
	s.chain = crc32.Update(s.chain, record.Castagnoli, record.SliceBytes(b.Records))
	return nil
}

func (s *shard) trim(r *storagepb.JournalTrimRequest) error {
	state, carriers := s.state()
	if !state.IsOpen() {
		return nil
	}
	kept, err := carriers.SeekBefore(func(c *record.Record) bool {
		return frame.EndOf(c) > r.Through || r.KeepFromTime != 0 && c.Time >= r.KeepFromTime
	})
	if err == nil && kept != carriers.First {
		s.entry()
		s.trimmed = kept - 1
		s.note("s0", "trimmed", s.journal().Start)
		s.checkTrim(state.Start)
	}
	return err
}

func (s *shard) completeThrough() uint64 {
	if hint := s.hints[s.leader.member]; hint.epoch == s.delivered.epoch {
		return max(hint.position, s.delivered.position)
	}
	return s.delivered.position
}

func (s *shard) position() *storagepb.ShardPosition {
	var last []record.Record
	for i := range s.streams {
		if rs := s.streams[i].records; len(rs) > 0 {
			last = append(last, rs.last())
		}
	}
	return &storagepb.ShardPosition{Epoch: s.epoch(), CompleteThrough: s.completeThrough(), LastRecords: record.SliceBytes(last)}
}

// deliver follows storagenode's takeDelivery and the store's Deliver: each stream and the mark decide by themselves.
func (s *shard) deliver(d *storagepb.Delivery) (refused error) {
	switch {
	case d.Epoch < s.delivered.epoch:
		return errEpoch
	case len(d.Batches) > 0 && s.fullUntil > s.now:
		return errFull
	case len(d.Batches) > 0 || d.Persist || d.Epoch != s.delivered.epoch:
		s.entry()
		for _, packed := range d.Batches {
			b, err := record.UnpackBatch(packed)
			if s.must(err); err == nil {
				refused = cmp.Or(refused, s.appendRun(b.Epoch, b.Records, true))
			}
		}
		s.delivered = mark{d.Epoch, d.Before}
	}
	if refused == nil {
		s.hints[s.leader.member] = mark{d.Epoch, d.Through}
	}
	s.checkShard(s)
	return refused
}

func (s *shard) appendRun(epoch uint64, rs []record.Record, opens bool) error {
	err := s.streams[streamOf(&rs[0])].append(epoch, rs, opens)
	if err == nil {
		s.stored(shardNames[s.index], rs)
	}
	return err
}

// openStreams opens all instruments for a writer that passes the journal by.
func (s *shard) openStreams(epoch uint64) error {
	if s.index == 0 && s.journal().IsOpen() {
		return errEpoch
	}
	s.entry()
	for i := s.index; i < streamCount; i += shardCount {
		if err := s.streams[i].open(epoch); err != nil {
			return err
		}
	}
	return nil
}

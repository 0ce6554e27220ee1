package sim

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// At first, stream i belongs to shard i % shardCount. The journal is in the shard of the accounts.
const (
	shardCount  = 3
	streamCount = 6
	accounts    = 0 // their stream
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

func streamOf(sym record.Symbol) int { return slices.Index(symbols, sym) }

func streamNamed(name string) int { return streamOf(record.MustSymbol(name)) }

func (w *world) shardNamed(name string) *shard { return w.shards[slices.Index(shardNames, name)] }

// shard models a Raft group of storage nodes as one linearizable state.
type shard struct {
	*machine
	volume
	index   int
	earlier []volume // before each of the last entries
	copies  []volume // from further back
	own     *volume  // set while it runs on a foreign one
	cached  *journal.State

	// In memory:
	leader    leader
	hints     [memberCount]mark // the last delivery to each member
	announced *storagepb.Announcement
	mover     *process
	copying   int // counts its proposals, which Raft keeps in order

	downUntil, fullUntil, busyUntil time.Duration
}

// leader names a member between two restarts.
type leader struct{ member, boot int }

// volume is the replicated state. Records are only appended, and messages only replaced, so a copy is a snapshot.
type volume struct {
	streams           [streamCount]stream
	frames            frames
	delivered         mark
	identity          *storagepb.Identity
	moves             *storagepb.MoveState
	applied, timeline uint64
}

// frames is the journal.
type frames struct {
	stream
	trimmed             uint64
	exported, published mark
	arrival             *storagepb.JournalArrival
	last                *transaction // for the checks
}

type mark struct{ epoch, position uint64 }

func errFenced(epoch uint64) error {
	return &rpcerr.Error{Code: storagepb.Code_CODE_FENCED, Message: fmt.Sprintf("epoch %x is open", epoch), Epoch: epoch}
}

// run is consecutive records from the first one on.
type run []record.Record

func (r run) end() uint64 { return uint64(len(r)) }

// last returns zeros if there is no record.
func (r run) last() record.Record {
	if len(r) == 0 {
		return record.Record{}
	}
	return r[len(r)-1]
}

// through returns a prefix. Appending to it leaves r alone.
func (r run) through(position uint64) run { return slices.Clip(r[:min(position, r.end())]) }

type stream struct {
	listed, departed bool
	epoch            uint64
	records          run
	chain            uint32
}

func (s *stream) add(rs []record.Record) {
	s.records, s.chain = append(s.records, rs...), crc32.Update(s.chain, record.Castagnoli, record.SliceBytes(rs))
}

func (s *stream) has(r *record.Record) bool {
	return r.Seq <= s.records.end() && s.records[r.Seq-1] == *r
}

func (s *stream) open(epoch uint64) error {
	if epoch <= s.epoch {
		return errFenced(s.epoch)
	}
	s.epoch = epoch
	return nil
}

func (s *stream) append(b *record.Batch, opens bool) error {
	switch {
	case b.Epoch < s.epoch || b.Epoch > s.epoch && !opens:
		return errFenced(s.epoch)
	case b.LastSeq() <= s.records.end():
		return rpcerr.ErrDuplicate
	case b.FirstSeq != s.records.end()+1:
		return rpcerr.ErrGap
	}
	s.epoch = b.Epoch
	s.add(b.Records)
	return nil
}

// served yields the streams that readers see.
func (v *volume) served(yield func(int, *stream) bool) {
	for i := range v.streams {
		if v.streams[i].listed && !yield(i, &v.streams[i]) {
			return
		}
	}
}

// newest returns the highest global sequence number outside the journal.
func (v *volume) newest() (globalSeq uint64) {
	for _, st := range v.served {
		globalSeq = max(globalSeq, st.records.last().GlobalSeq)
	}
	return globalSeq
}

// entry must precede each change of the volume.
func (s *shard) entry() {
	if s.own != nil {
		s.fail("foreign", "the foreign volume in shard %s is changed", s.name)
	}
	if s.earlier = append(s.earlier[max(0, len(s.earlier)+1-entriesLostMax):], s.volume); s.applied%entriesLostMax == 0 {
		s.copies = append(s.copies, s.volume)
	}
	s.applied, s.cached = s.applied+1, nil
}

func (s *shard) elect() {
	s.leader.member, s.announced = s.rand.IntN(memberCount), nil
	s.resumeMove()
}

func (s *shard) restart() {
	s.leader.boot, s.hints = s.leader.boot+1, [memberCount]mark{}
	s.elect()
}

// mount restarts the shard on another volume.
func (s *shard) mount(v volume) {
	for i := range v.streams {
		v.streams[i].records = slices.Clip(v.streams[i].records)
	}
	v.frames.records = slices.Clip(v.frames.records)
	s.volume, s.earlier, s.cached = v, nil, nil
	s.restart()
}

// guard follows storagenode's checkHistory.
func (s *shard) guard(caller pin) error {
	found := s.identity.Name()
	if caller.history == "" || found.Continues(caller.history) {
		return nil
	}
	newest := max(s.newest(), s.state().End)
	if found == "" && newest > 0 && caller.allNamed || caller.history.Check("", found, newest) != nil {
		return rpcerr.Foreign(s.name, caller.history, found)
	}
	return nil
}

func (s *shard) rename(r *storagepb.NameRequest) (*storagepb.Identity, error) {
	old := s.identity
	if old.GetHistory() != r.Was && old.GetHistory() != r.History {
		return nil, rpcerr.ErrGap
	}
	if r.Site != nil && !proto.Equal(r.Site, old.GetSite()) && r.Site.Revision != old.GetSite().GetRevision()+1 {
		return nil, rpcerr.ErrGap
	}
	next := &storagepb.Identity{History: r.History, Level: max(r.Level, old.GetLevel()), AllNamed: r.AllNamed || old.GetAllNamed(), Site: cmp.Or(r.Site, old.GetSite())}
	if !proto.Equal(old, next) {
		if s.entry(); r.Empty && old.GetHistory() != "" && old.GetHistory() != r.History {
			s.empty()
		}
		s.identity = next
		s.checkName(next.Name())
		s.note(s.name, "named, branches:", uint64(strings.Count(r.History, "/")))
	}
	return s.identity, nil
}

func (s *shard) state() *journal.State {
	if s.cached == nil {
		s.cached = s.stateOf(&s.volume)
	}
	return s.cached
}

// stateOf follows storagenode's storedJournal.
func (w *world) stateOf(v *volume) *journal.State {
	f, state := &v.frames, &journal.State{Timeline: v.timeline, IdentityBytes: v.identity.Bytes()}
	if !v.streams[accounts].listed {
		return state
	}
	if state.Epoch, state.Seq, state.Chain = f.epoch, f.records.end(), f.chain; state.Seq == 0 {
		return state
	}
	tip, err := frame.TipOf(&f.records[state.Seq-1])
	if w.must(err); f.arrival.GetSeq() == tip.Seq {
		tip.Timeline, tip.Sealed = f.arrival.Timeline, !f.arrival.Open
	}
	if state.Status = storagepb.JournalStatus_JOURNAL_STATUS_OPEN; tip.Sealed || tip.Timeline != v.timeline {
		state.Status = storagepb.JournalStatus_JOURNAL_STATUS_SEALED
	}
	first := max(tip.Origin, f.trimmed+1)
	state.Start, state.End, state.Origin, state.Time = frame.EndOf(&f.records[first-1]), tip.End, tip.Origin, tip.Time
	state.Bytes, state.Exported = (state.Seq+1-first)*record.BodySize, f.exported.position
	if journal.IncarnationOf(f.published.epoch) == journal.IncarnationOf(state.Epoch) {
		state.Published = f.published.position
	}
	return state
}

func (s *shard) carriers() frame.Carriers {
	rs := s.frames.records
	return frame.Carriers{First: max(s.state().Origin, s.frames.trimmed+1), Last: rs.end(), At: func(seq uint64) (record.Record, error) { return rs[seq-1], nil }}
}

func (s *shard) openJournal(r *storagepb.JournalOpenRequest) error {
	switch {
	case r.Follower != s.identity.GetSite().GetReplica():
		return errFenced(0)
	case s.frames.epoch == 0 && !r.Create:
		return nil
	case r.Conditional && (r.Seq != s.frames.records.end() || r.Chain != s.frames.chain):
		return rpcerr.ErrGap
	}
	s.entry()
	return s.frames.open(r.Epoch)
}

func (s *shard) writable() error {
	if s.fullUntil > s.now {
		return rpcerr.ErrDiskFull
	}
	return nil
}

func (s *shard) appendFrame(batch []byte) error {
	b, err := record.ParseBatch(batch)
	s.must(err)
	if err = cmp.Or(err, s.writable(), s.takes(accounts)); err != nil {
		return err
	}
	s.entry()
	return s.frames.append(&b, false)
}

func (s *shard) setMark(m *mark, to mark) error {
	switch {
	case !s.state().IsOpen() || *m == to:
	case to.epoch < m.epoch:
		return errFenced(m.epoch)
	default:
		s.entry()
		*m = to
	}
	return nil
}

func (s *shard) trim(r *storagepb.JournalTrimRequest) error {
	state, carriers := s.state(), s.carriers()
	if !state.IsOpen() {
		return nil
	}
	kept, err := carriers.SeekBefore(func(c *record.Record) bool {
		return frame.EndOf(c) > r.Through || r.KeepFromTime != 0 && c.Time >= r.KeepFromTime
	})
	if err == nil && kept != carriers.First {
		s.entry()
		s.frames.trimmed = kept - 1
		s.note(s.name, "trimmed", s.state().Start)
		s.checkTrim(state.Start, r.KeepFromTime == 0)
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
	p := &storagepb.ShardPosition{
		Epoch: s.delivered.epoch, CompleteThrough: s.completeThrough(), IdentityBytes: s.identity.Bytes(), HasJournal: s.state().Seq > 0, MovesIndex: s.moves.GetIndex(),
	}
	var last []record.Record
	for i := range s.streams {
		switch st := &s.streams[i]; {
		case st.listed:
			p.Epoch, last = max(p.Epoch, st.epoch), append(last, st.records[max(len(st.records)-1, 0):]...)
		case st.departed || concerns(s.moves.GetArriving(), i):
			p.Elsewhere = append(p.Elsewhere, symbols[i].String())
		}
	}
	p.LastRecords = record.SliceBytes(last)
	return p
}

func (s *shard) stats(i int) *storagepb.InstrumentStats {
	st := &s.streams[i]
	return &storagepb.InstrumentStats{
		Instrument: symbols[i].String(), Epoch: st.epoch, LastSeq: st.records.end(), LastGlobalSeq: st.records.last().GlobalSeq,
		Moving: s.takes(i) != nil || concerns(s.moves.GetArriving(), i),
	}
}

// instruments omits the streams that end before a position.
func (s *shard) instruments(from uint64) *storagepb.InstrumentsResponse {
	out := &storagepb.InstrumentsResponse{
		AppliedIndex: s.applied, IdentityBytes: s.identity.Bytes(), CompleteThrough: s.completeThrough(), PersistedThrough: s.delivered.position, DeliveryEpoch: s.delivered.epoch,
	}
	if leaving := s.moves.GetLeaving(); leaving.Switched() {
		out.PersistedThrough = min(out.PersistedThrough, leaving.Through)
	}
	for i := range s.served {
		if st := s.stats(i); st.LastGlobalSeq >= from || st.Moving {
			out.Instruments = append(out.Instruments, st)
		} else {
			out.OmittedSum += st.LastSeq * symbols[i].Hash()
		}
	}
	return out
}

// deliver follows storagenode's takeDelivery and the store's Deliver: each stream and the mark decide by themselves.
func (s *shard) deliver(d *storagepb.Delivery, movesIndex uint64) (refused error) {
	switch {
	case movesIndex != s.moves.GetIndex():
		return rpcerr.ErrUnavailable
	case d.Epoch < s.delivered.epoch:
		return errFenced(s.delivered.epoch)
	case len(d.Batches) > 0 && s.writable() != nil:
		return s.writable()
	case len(d.Batches) > 0 || d.Persist || d.Epoch != s.delivered.epoch:
		s.entry()
		for _, packed := range d.Batches {
			b, err := record.UnpackBatch(packed)
			if s.must(err); err == nil {
				refused = cmp.Or(refused, s.appendRun(&b, true))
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

func (s *shard) appendRun(b *record.Batch, opens bool) error {
	i := streamOf(b.Instrument)
	err := s.takes(i)
	if err == nil {
		err = s.streams[i].append(b, opens)
	}
	if err == nil {
		s.noteStored(s.name, b.Records)
	}
	return err
}

// appendBatches takes batches from Establish, which passes the journal by.
func (s *shard) appendBatches(batches [][]byte) error {
	for _, batch := range batches {
		b, err := record.ParseBatch(batch)
		s.must(err)
		if err = cmp.Or(err, s.writable()); err != nil {
			return err
		}
		s.entry()
		if err := s.appendRun(&b, false); err != nil {
			return err
		}
	}
	return nil
}

func (s *shard) openStreams(syms []record.Symbol, epoch uint64) (opened []client.OpenResult, refused error) {
	if slices.Contains(syms, symbols[accounts]) && s.state().IsOpen() {
		return nil, errFenced(s.frames.epoch)
	}
	for _, sym := range syms {
		st := &s.streams[streamOf(sym)]
		if err := s.takes(streamOf(sym)); err != nil {
			return nil, err
		}
		s.entry()
		refused = cmp.Or(refused, st.open(epoch))
		res := client.OpenResult{Epoch: epoch, LastSeq: st.records.end()}
		if res.LastSeq > 0 {
			res.LastRecord = new(st.records.last())
		}
		opened = append(opened, res)
	}
	return opened, refused
}

func (s *shard) announce(a *storagepb.Announcement) *storagepb.Announcement {
	if s.announced == nil || a.Incarnation > s.announced.Incarnation {
		s.announced = &storagepb.Announcement{Incarnation: a.Incarnation, Name: a.Name, Member: strconv.Itoa(s.leader.member)}
	}
	if last := s.announced; a.Incarnation > 0 && a.Incarnation == last.Incarnation {
		last.Count, last.Left = last.Count+1, last.Left || a.Left
	}
	return proto.CloneOf(s.announced)
}

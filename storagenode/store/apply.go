package store

import (
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// OpenResult is the state of a stream that OpenStream opened.
type OpenResult struct {
	Epoch      uint64
	LastSeq    uint64
	LastRecord *record.Record // the record at LastSeq, read-only; nil when LastSeq is 0
}

// OpenStream raises the instrument's epoch. This fences every writer with a lower
// epoch. It fails with CODE_NOT_OWNER, and with CODE_FENCED unless epoch is above the
// current one. A released instrument takes no records anyway, so OpenStream only reports its end. FSM goroutine only.
func (s *Shard) OpenStream(index uint64, sym record.Symbol, epoch uint64) (OpenResult, error) {
	if err := s.writable(); err != nil {
		return OpenResult{}, err
	}
	defer s.noteApplied(index)
	if err := s.owned.Load().moves.checkWrite(index, sym); err != nil {
		return OpenResult{}, err
	}
	in, err := s.findReadable(sym)
	if err != nil {
		return OpenResult{}, err
	}
	res, err := in.openStream(index, epoch)
	s.metrics.refusedErr(err)
	return res, err
}

// Append stores a batch and returns the instrument's last sequence number. The shard keeps b.Bytes, so the caller must
// never change them. b must come from memtable.ParsePacked or record.ParseBatch, or from record.TrustBatch if its bytes
// were checked before. FSM goroutine only.
//
// A *rpcerr.Error has CODE_NOT_OWNER, CODE_FENCED, CODE_DUPLICATE or CODE_GAP. Any other error is fatal.
//
// A Raft entry carries at most one batch of an instrument. Append skips, without an error, an entry whose index the instrument has already
// seen: it is a replay. A replay of the instrument's last entry must carry the same batch.
//
// While the memtables hold twice their limit, Append waits for a flush. On a full disk it waits until there is room or
// Interrupt is called.
func (s *Shard) Append(index uint64, b record.Batch) (lastSeq uint64, err error) {
	if err := s.awaitRoom(index); err != nil {
		return 0, err
	}
	if !b.Packed() && (len(b.Records) == 0 || len(b.Bytes) != b.Size()) {
		return 0, fmt.Errorf("store %s: append at index %d: %d records in %d bytes are not a parsed batch", s.dir, index, len(b.Records), len(b.Bytes))
	}
	defer s.noteApplied(index)
	return s.append(index, &b, false)
}

func (s *Shard) awaitRoom(index uint64) error {
	if s.memBytes.Load() >= s.opts.memtablesMax() && !s.work.waitForRoom(s) {
		return fmt.Errorf("store %s: append at index %d: %w", s.dir, index, ErrInterrupted)
	}
	return s.writable()
}

// append stores one batch of an entry. If opens is set, the batch may raise the stream's epoch.
func (s *Shard) append(index uint64, b *record.Batch, opens bool) (lastSeq uint64, err error) {
	in, err := s.findToWrite(index, b.Instrument)
	if err != nil {
		return 0, err
	}
	before, after, err := in.append(index, b, opens)
	if err != nil {
		s.metrics.refusedErr(err)
		return before.lastSeq, err
	}
	if before == after {
		s.metrics.replayed.Add(1)
		return after.lastSeq, nil
	}
	in.wake()
	s.metrics.batches.Add(1)
	s.metrics.records.Add(uint64(b.Len()))
	s.grew(in, before.mem.Bytes(), after.mem.Bytes())
	return after.lastSeq, nil
}

// grew counts the new bytes of a memtable, and starts a flush if one is due.
func (s *Shard) grew(in *instrument, before, after int64) {
	s.indexer.noteGrown(in, after-before)
	total := s.memBytes.Add(after - before)
	if last := s.work.lastGrown.Load(); last == nil || time.Since(*last) >= time.Millisecond { // not an allocation for each batch
		s.work.lastGrown.Store(new(time.Now()))
	}
	if after >= s.opts.MemtableBytesMax {
		s.work.flush(in)
	} else if total >= s.opts.flushAtBytes() {
		s.work.flushLargest()
	}
}

// SetOwned makes the shard own exactly the given instruments, and returns when the list is durable. It fails with
// CODE_INVALID if the list lacks an instrument that holds records, unless its stream has ended. Such an instrument is
// released: only a stub remains. An instrument that is taken off the list loses its
// epoch. index is the Raft index of the entry. A replayed entry that is not newer than the list changes nothing. On a
// full disk SetOwned waits until there is room or Interrupt is called. FSM goroutine only.
//
// An instrument that a foreign engine has delisted stays without being named, until its stream has ended.
//
// SetOwned writes the list at once, not with the next flush. Its decision depends on which instruments hold records,
// and during a replay they may hold more than when the entry was first applied.
func (s *Shard) SetOwned(index uint64, instruments []record.Symbol) error {
	if err := s.writable(); err != nil {
		return err
	}
	defer s.noteApplied(index)
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if index <= s.state.OwnedIndex {
		return nil
	}
	wanted := s.owned.Load().respectMoves(slices.Clone(instruments))
	if s.HasReserved() {
		wanted = append(wanted, reserved[:]...)
	}
	slices.SortFunc(wanted, record.Symbol.Compare)
	wanted = slices.Compact(wanted)
	set, removed, added, err := s.plan(index, wanted)
	if err != nil {
		s.metrics.refusedErr(err)
		return err
	}
	if len(removed) == 0 && !added {
		return nil
	}
	if err := s.writeStateWhenRoom(index, set); err != nil {
		return err
	}
	s.owned.Store(set)
	return s.shed(removed, true)
}

// writeStateWhenRoom calls writeState until the disk has room: a committed entry must
// take effect. The caller holds stateMu, which is unlocked during the waits.
func (s *Shard) writeStateWhenRoom(ownedIndex uint64, set *ownedSet) error {
	for {
		err := s.failUnlessFull(s.writeState(ownedIndex, s.state.Covered, set))
		if !noRoom(err) {
			return err
		}
		s.stateMu.Unlock()
		again := s.work.pause(s.opts.FullDiskRetry)
		s.stateMu.Lock()
		if !again {
			return fmt.Errorf("store %s: %w: %w", s.dir, ErrInterrupted, err)
		}
	}
}

// plan returns the new set, the instruments that it removes, and whether it adds any.
func (s *Shard) plan(index uint64, wanted []record.Symbol) (set *ownedSet, removed []*instrument, added bool, err error) {
	if n := len(slices.DeleteFunc(slices.Clone(wanted), IsReserved)); n > sharddir.InstrumentsMax {
		return nil, nil, false, rpcerr.New(storagepb.Code_CODE_INVALID, "%d instruments; a shard owns at most %d, use more shards", n, sharddir.InstrumentsMax)
	}
	old := s.owned.Load()
	if wanted, err = old.withDelisted(wanted, index); err != nil {
		return nil, nil, false, err
	}
	set = &ownedSet{bySymbol: newLayered[record.Symbol](len(wanted)), moves: old.moves, identity: old.identity}
	for _, sym := range wanted {
		if err := sym.Check(); err != nil {
			return nil, nil, false, rpcerr.New(storagepb.Code_CODE_INVALID, "%v", err)
		}
		in := old.bySymbol.get(sym)
		if in == nil {
			in, added = s.enlist(sym, index, old.stubs), true
		}
		set.add(in)
	}
	var stubs []*sharddir.Manifest
	for _, in := range old.sorted {
		if set.bySymbol.get(in.sym) != nil {
			continue
		}
		stub, err := s.stubOf(in, index)
		if err != nil {
			return nil, nil, false, err
		}
		if removed = append(removed, in); stub != nil {
			stubs = append(stubs, stub)
		}
	}
	return set, removed, added, set.setStubs(old.stubs.With(stubs))
}

// writeState replaces the file SHARD; the caller holds stateMu.
func (s *Shard) writeState(ownedIndex, covered uint64, set *ownedSet) error {
	state := &sharddir.State{OwnedIndex: ownedIndex, Covered: covered, Stubs: set.stubs, Moves: set.moves.encoded, Identity: set.identity.encoded, Instruments: make([]sharddir.Instrument, len(set.sorted))}
	for i, in := range set.sorted {
		state.Instruments[i] = sharddir.Instrument{Symbol: in.sym, Since: in.since, DurableSeq: in.savedSeq()}
	}
	return s.putState(state)
}

// putState makes state the content of the file SHARD. The caller holds stateMu.
func (s *Shard) putState(state *sharddir.State) error {
	state.Earlier = &s.stubList
	written, err := state.Write(s.fs, s.dir)
	if err != nil {
		return fmt.Errorf("store %s: %w", s.dir, err)
	}
	s.state, s.stateWritten, s.listIndex = state, written, max(s.listIndex, state.OwnedIndex)
	s.covered.Store(state.Covered)
	s.savedList.Store(state.OwnedIndex)
	s.indexer.merges.ring() // trims may have become durable, and streams may have left
	return nil
}

package store

import (
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// ended reports whether the stream's instrument is delisted, and all its records are trimmed.
func (v *view) ended() bool { return v.trim != nil && v.trim.Ended && v.trim.Seq == v.lastSeq }

// stubOf returns what remains of an instrument that the entry at index takes off the list: nil if it has no records.
// It fails with CODE_INVALID unless the stream has ended.
func (s *Shard) stubOf(in *instrument, index uint64) (*sharddir.Manifest, error) {
	v := in.view.Load()
	if v.lastSeq == 0 {
		return nil, nil
	}
	// A stream that is ahead of the entry shows that this is a replay, and that the entry was refused the first time.
	if !v.ended() || v.index > index {
		e := rpcerr.New(storagepb.Code_CODE_INVALID, "instrument %s holds %d records and can not be taken off the shard's list; "+
			"move it to another shard, or keep it on the list until it is delisted and an exporter with --keep-hot has trimmed past the delisting, which needs a later record", in.sym, v.lastSeq)
		e.Instrument, e.LastSeq = in.sym.String(), v.lastSeq
		return nil, e
	}
	if v.chain != v.trim.Chain {
		s.noteDamage(fmt.Errorf("instrument %s: %w: its records have chain %08x here, and %08x in %s",
			in.sym, record.ErrCorrupt, v.chain, v.trim.Chain, v.trim.Where))
	}
	return sharddir.NewStub(*v.trim, *v.lastRecord)
}

// setStubs completes a set that has all its instruments.
func (o *ownedSet) setStubs(stubs sharddir.Stubs) error {
	if len(stubs) > sharddir.StubsMax {
		return rpcerr.New(storagepb.Code_CODE_INVALID, "%d released instruments; a shard remembers at most %d, give new contracts to another shard", len(stubs), sharddir.StubsMax)
	}
	o.stubs, o.lastReleased = stubs, nil
	for _, m := range stubs {
		if o.bySymbol.get(m.Instrument) == nil && (o.lastReleased == nil || m.LastGlobalSeq > o.lastReleased.LastGlobalSeq) {
			o.lastReleased = m
		}
	}
	return nil
}

// releasedAs returns a stub as an instrument for readers.
func releasedAs(stub *sharddir.Manifest) *instrument {
	in := &instrument{sym: stub.Instrument, released: true}
	in.view.Store(viewOf(stub, nil))
	return in
}

// findReadable is find for readers, to whom a released instrument is a stream whose records are all trimmed.
func (s *Shard) findReadable(sym record.Symbol) (*instrument, error) {
	set := s.owned.Load()
	if err := set.moves.checkHere(sym); err != nil {
		return nil, err
	}
	if in := set.bySymbol.get(sym); in != nil {
		return in, nil
	}
	if stub := set.stubs.Find(sym); stub != nil {
		return releasedAs(stub), nil
	}
	return nil, s.errNotListed(set, sym)
}

// Assigned reports whether the shard owns an instrument, has released one, or has taken part in a move.
func (s *Shard) Assigned() bool { return s.owned.Load().isAssigned() }

func (o *ownedSet) isAssigned() bool {
	return len(o.listed) > 0 || len(o.stubs) > 0 || o.moves.state != nil
}

// HasStubs reports whether the shard has ever released an instrument.
func (s *Shard) HasStubs() bool { return len(s.owned.Load().stubs) > 0 }

// Knows reports whether the shard owns an instrument, or has released it.
func (s *Shard) Knows(sym record.Symbol) bool {
	set := s.owned.Load()
	return !IsReserved(sym) && (set.bySymbol.get(sym) != nil || set.stubs.Find(sym) != nil)
}

// Stub returns the state and the last record of an instrument that the shard has ever released, or a nil record.
func (s *Shard) Stub(sym record.Symbol) (Stats, *record.Record) {
	set := s.owned.Load()
	stub, in := set.stubs.Find(sym), set.bySymbol.get(sym)
	if stub == nil {
		return Stats{}, nil
	}
	if in == nil {
		in = releasedAs(stub)
	}
	return in.stats(), in.view.Load().lastRecord
}

// Released returns the first released instruments after a name whose last record is not older than fromTime.
func (s *Shard) Released(after record.Symbol, fromTime int64, limit int) (list []Stats) {
	set := s.owned.Load()
	for _, m := range set.stubs {
		if len(list) == limit {
			break
		}
		if m.LastTime >= fromTime && m.Instrument.Compare(after) > 0 && set.bySymbol.get(m.Instrument) == nil {
			list = append(list, releasedAs(m).stats())
		}
	}
	return list
}

// RestoreStubs adds the stubs of instruments without records here, and returns when they are durable. It is a
// change of the list, like SetOwned. FSM goroutine only.
func (s *Shard) RestoreStubs(index uint64, stubs sharddir.Stubs) error {
	if err := s.writable(); err != nil {
		return err
	}
	defer s.noteApplied(index)
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if index <= s.state.OwnedIndex {
		return nil
	}
	old := s.owned.Load()
	stubs = slices.DeleteFunc(slices.Clone(stubs), func(m *sharddir.Manifest) bool {
		in := old.bySymbol.get(m.Instrument)
		return IsReserved(m.Instrument) || old.moves.checkHere(m.Instrument) != nil || old.stubs.Find(m.Instrument) != nil || in != nil && in.view.Load().lastSeq > 0
	})
	set := &ownedSet{bySymbol: newLayered[record.Symbol](len(old.sorted)), moves: old.moves, identity: old.identity}
	var replaced []*instrument
	for _, in := range old.sorted {
		if stubs.Find(in.sym) != nil {
			replaced, in = append(replaced, in), s.enlist(in.sym, index, stubs)
		}
		set.add(in)
	}
	if err := set.setStubs(old.stubs.With(stubs)); err != nil {
		return err
	}
	if err := s.writeStateWhenRoom(index, set); err != nil {
		return err
	}
	s.owned.Store(set)
	return s.shed(replaced, true)
}

// enlist returns an instrument that the entry at index puts on the list. It continues from its stub, if it has one.
func (s *Shard) enlist(sym record.Symbol, index uint64, stubs sharddir.Stubs) *instrument {
	in := newInstrument(sharddir.InstrumentPath(s.fs, s.dir, sym), sym, index)
	if m := stubs.Resume(sym, index); m != nil {
		in.disk = m
		in.view.Store(viewOf(m, nil))
	}
	return in
}

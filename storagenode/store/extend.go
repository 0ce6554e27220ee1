package store

// This file adds instruments to a long list, at a cost that hardly depends on its length.

import (
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// extension says how a set has grown by Extend alone.
type extension struct {
	origin *ownedSet     // the last one that was made otherwise; nil if that is this one
	added  []*instrument // since then
}

// Extend adds instruments to the list, except those that it has and those that have moved away. FSM goroutine only.
//
// Unlike SetOwned it depends on no stream's records, so a replay does the same. The file SHARD can therefore wait until
// another file is to name one of the new instruments.
func (s *Shard) Extend(index uint64, instruments []record.Symbol) error {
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
	fresh := slices.Compact(slices.SortedFunc(slices.Values(instruments), record.Symbol.Compare))
	fresh = slices.DeleteFunc(fresh, func(sym record.Symbol) bool {
		return IsReserved(sym) || old.bySymbol.get(sym) != nil || old.moves.elsewhere[sym] != ""
	})
	switch n := len(old.listed) + len(fresh); {
	case len(fresh) == 0:
		return nil
	case n > sharddir.StreamsMax:
		return rpcerr.New(storagepb.Code_CODE_INVALID, "%d instruments; a shard holds at most %d, use more shards", n, sharddir.StreamsMax)
	}
	added := make([]*instrument, len(fresh))
	for i, sym := range fresh {
		added[i] = s.enlist(sym, index, old.stubs)
	}
	set, err := old.with(added)
	if err == nil {
		s.listIndex = index
		s.owned.Store(set)
	}
	return err
}

// with returns the set with further instruments, which are sorted.
func (o *ownedSet) with(added []*instrument) (*ownedSet, error) {
	set := new(*o)
	set.bySymbol, set.sorted, set.listed = o.bySymbol.extended(), merged(o.sorted, added), merged(o.listed, added)
	set.extension = extension{o.original(), slices.Concat(o.extension.added, added)}
	for _, in := range added {
		set.bySymbol.added[in.sym] = in
	}
	if hasReturned := slices.ContainsFunc(added, func(in *instrument) bool { return o.stubs.Find(in.sym) != nil }); hasReturned {
		return set, set.setStubs(o.stubs)
	}
	return set, nil
}

// original is the same for sets that differ only by Extend.
func (o *ownedSet) original() *ownedSet {
	if o.extension.origin == nil {
		return o
	}
	return o.extension.origin
}

// merged joins a long sorted list and a short one.
func merged(long, short []*instrument) []*instrument {
	all := make([]*instrument, 0, len(long)+len(short))
	for _, in := range short {
		before, _ := slices.BinarySearchFunc(long, in.sym, func(other *instrument, sym record.Symbol) int { return other.sym.Compare(sym) })
		all, long = append(append(all, long[:before]...), in), long[before:]
	}
	return append(all, long...)
}

// Listed returns the length of the list, with the delisted instruments.
func (s *Shard) Listed() int { return len(s.owned.Load().listed) }

// saveList makes the file SHARD have the effect of the entries that have changed the list up to an index. On a full disk it
// fails with ENOSPC, and may be called again.
func (s *Shard) saveList(through uint64) error {
	if through <= s.savedList.Load() { // as for each instrument with a directory, so its callers may hold locks
		return nil
	}
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if min(through, s.listIndex) <= s.state.OwnedIndex {
		return nil
	}
	if err := s.writable(); err != nil {
		return err
	}
	return s.failUnlessFull(s.writeState(s.listIndex, s.state.Covered, s.owned.Load()))
}

package replica

import (
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// termsUpTo implements snapshots.Options.Terms.
func (r *Replica) termsUpTo(last raftlog.EntryID) raftlog.Terms {
	before, err := r.snapshots.Newest()
	if err != nil {
		return nil
	}
	if before == nil {
		before = new(snapshots.Meta)
	}
	return before.Terms.Extend(raftlog.EntryID{Index: before.Raft.Index, Term: before.Raft.Term}, last, r.logs.StoredTerm)
}

// continuedBy implements statemachine.Options.Continues.
func (r *Replica) continuedBy(index uint64, s *snapshots.Meta) bool {
	own := r.entryFrom(index)
	switch {
	case own.Index == 0, own.Index > s.Raft.Index:
		return false
	case own.Term == s.Raft.Term: // one leader has written both
		return true
	}
	return s.Terms.At(own.Index) == own.Term
}

// entryFrom returns the member's own entry at an index, or a later one if that is compacted. It is zero if there is none.
func (r *Replica) entryFrom(index uint64) raftlog.EntryID {
	if before := r.snapshotBefore.Load(); before != nil && before.Index >= index {
		return *before
	}
	first, _ := r.logs.FirstIndex() // after an error, the next read fails too
	index = max(index, first)
	term, err := r.logs.StoredTerm(index)
	if err != nil {
		return raftlog.EntryID{}
	}
	return raftlog.EntryID{Index: index, Term: term}
}

// termsShown bounds the terms in a status.
const termsShown = 16

func termsProto(terms raftlog.Terms) (all []*storagepb.TermStart) {
	for _, t := range terms[max(len(terms)-termsShown, 0):] {
		all = append(all, &storagepb.TermStart{Index: t.Index, Term: t.Term})
	}
	return all
}

func termsOf(st *storagepb.StatusResponse) (terms raftlog.Terms) {
	for _, t := range st.SnapshotTerms {
		terms = append(terms, raftlog.EntryID{Index: t.Index, Term: t.Term})
	}
	return terms
}

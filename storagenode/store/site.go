package store

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// planSite applies the parts of a request that concern a second site to next, which still has the old name.
func (s *Shard) planSite(index uint64, next *storagepb.Identity, n *storagepb.NameRequest) error {
	if empties(next, n) {
		switch moves := s.Moves(); {
		case next.Name().Root() != lineage.Name(n.History).Root():
			return rpcerr.New(storagepb.Code_CODE_INVALID, "empty: a shard gives up its records only for a branch of its own history")
		case s.HasJournal() && !next.Site.GetReplica():
			return rpcerr.New(storagepb.Code_CODE_INVALID, "empty: only a replica gives up its journal")
		case moves.GetLeaving() != nil || moves.GetArriving() != nil:
			return rpcerr.New(storagepb.Code_CODE_INVALID, "empty: streams are moving: finish the move, or call it off")
		}
		next.Lake, next.LakeIndex = "", index
	}
	if n.Site == nil || proto.Equal(n.Site, next.Site) {
		return nil
	}
	if err := s.CheckJournalHere(); err != nil { // a move may have taken the old site along already
		return err
	}
	if n.Site.Revision != next.Site.GetRevision()+1 {
		return rpcerr.New(storagepb.Code_CODE_GAP, "the site's role has changed meanwhile: look at it again")
	}
	next.Site = n.Site
	return nil
}

// empties reports whether a request drops the records of a shard. A repeated one does not.
func empties(id *storagepb.Identity, n *storagepb.NameRequest) bool {
	return n.GetEmpty() && id.GetHistory() != "" && id.GetHistory() != n.History
}

// empty drops all records, stubs and marks, and keeps the list. It counts as an arrival of streams, so each sender
// connects again and asks what the shard holds.
func (s *Shard) empty(index uint64, next *storagepb.Identity) error {
	set := s.owned.Load()
	c := &moveChange{index: index, identity: next, state: proto.CloneOf(cmp.Or(s.Moves(), new(storagepb.MoveState)))}
	c.state.Index, c.state.LastArrival, c.state.Journal = index, index, nil
	for _, in := range set.sorted {
		c.wiped, c.added = append(c.wiped, in.sym), append(c.added, in.sym)
	}
	for _, stub := range set.stubs {
		c.wiped = append(c.wiped, stub.Instrument)
	}
	return s.changeList(c)
}

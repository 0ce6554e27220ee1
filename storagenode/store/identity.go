package store

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// identity is part of the list, and never changes once it is published. The zero value is that of an unnamed shard.
type identity struct {
	state   *storagepb.Identity
	encoded []byte
}

func parseIdentity(encoded []byte) (identity, error) {
	if len(encoded) == 0 {
		return identity{}, nil
	}
	id := identity{new(storagepb.Identity), encoded}
	if err := proto.Unmarshal(encoded, id.state); err != nil {
		return identity{}, fmt.Errorf("identity: %w: %w", record.ErrCorrupt, err)
	}
	return id, nil
}

func encodeIdentity(state *storagepb.Identity) (identity, error) {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(state)
	return identity{state, encoded}, err
}

// Identity says whose records the shard holds; nil until it is named. The caller must not change it.
func (s *Shard) Identity() *storagepb.Identity { return s.owned.Load().identity.state }

// PlanIdentity returns what a change at a Raft index would make of the identity. It fails with CODE_GAP if the caller has
// seen another one.
func (s *Shard) PlanIdentity(index uint64, c *storagepb.IdentityChange) (*storagepb.Identity, error) {
	next := s.draftIdentity(index, c.Group)
	if n := c.Name; n != nil {
		if next.History != n.Was && next.History != n.History {
			return nil, rpcerr.New(storagepb.Code_CODE_GAP, "the shard belongs to history %s, not to %s: look at it again", next.Name().ID(), lineage.Name(n.Was).ID())
		}
		if err := s.planSite(index, next, n); err != nil {
			return nil, err
		}
		next.History, next.Level, next.AllNamed = n.History, max(next.Level, n.Level), next.AllNamed || n.AllNamed
	}
	if next.History == "" {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "the shard's history has no name yet: an exchange names it once all programs are upgraded")
	}
	if l := c.Lake; l != nil && next.Lake != l.Lake {
		if next.Lake != l.Was {
			return nil, rpcerr.New(storagepb.Code_CODE_GAP, "lake %s was registered meanwhile: look at the shard again", next.Lake)
		}
		next.Lake, next.LakeIndex = l.Lake, index
	}
	return next, nil
}

// draftIdentity returns a copy of the identity, or the first one.
func (s *Shard) draftIdentity(index, group uint64) *storagepb.Identity {
	return proto.CloneOf(cmp.Or(s.Identity(), &storagepb.Identity{Group: group, GroupIndex: index}))
}

// ChangeIdentity applies PlanIdentity, and returns when the result is durable. It is a change of the list, like SetOwned.
// FSM goroutine only.
func (s *Shard) ChangeIdentity(index uint64, c *storagepb.IdentityChange) error {
	if err := s.writable(); err != nil {
		return err
	}
	defer s.noteApplied(index)
	if s.listCovers(index) {
		return nil
	}
	set := *s.owned.Load()
	next, err := s.PlanIdentity(index, c)
	if err == nil && empties(s.Identity(), c.Name) {
		return s.empty(index, next)
	}
	if err == nil {
		set.identity, err = encodeIdentity(next)
	}
	if err == nil && next.LakeIndex == index { // see AdmitLake
		err = s.whenRoom(s.Flush)
	}
	if err != nil {
		return err
	}
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if err := s.writeStateWhenRoom(index, &set); err != nil {
		return err
	}
	s.owned.Store(&set)
	return nil
}

// listCovers reports whether the list already has the effect of the entry at index.
func (s *Shard) listCovers(index uint64) bool {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	return index <= s.state.OwnedIndex
}

// AdmitLake fails with CODE_FENCED unless a lake was the registered one at a Raft index. In a replay it refuses all
// entries from before the last registration, which has made their effects durable.
func (s *Shard) AdmitLake(index uint64, lake string) error {
	if id := s.Identity(); id != nil && (id.Lake != lake || index < id.LakeIndex) {
		return rpcerr.New(storagepb.Code_CODE_FENCED, "the backup is lake %q, so lake %q neither holds nor releases trims: \"countinghouse lake adopt\" makes a lake the backup", id.Lake, lake)
	}
	return nil
}

// inherit returns the identity of a move's target once it has taken over. A new shard takes the source's name. The
// journal also brings along what it says about the cluster.
func (s *Shard) inherit(index uint64, m *storagepb.Move, source *storagepb.Identity) *storagepb.Identity {
	journal := slices.Contains(m.Streams, record.AccountStream)
	if source == nil || !journal && (s.Identity() != nil || s.HoldsAny()) {
		return s.Identity()
	}
	next := s.draftIdentity(index, m.Id)
	if !next.Name().Continues(source.Name()) {
		next.History = source.History
	}
	if journal {
		next.Level, next.AllNamed, next.Site = max(next.Level, source.Level), source.AllNamed, source.Site
		if next.Lake != source.Lake {
			next.Lake, next.LakeIndex = source.Lake, index
		}
	}
	return next
}

// Newest returns the global sequence number of the shard's newest record outside the journal, or 0.
func (s *Shard) Newest() (newest uint64) {
	set := s.owned.Load()
	if set.lastReleased != nil {
		newest = set.lastReleased.LastGlobalSeq
	}
	for _, in := range set.served() {
		newest = max(newest, in.view.Load().lastGlobalSeq)
	}
	return newest
}

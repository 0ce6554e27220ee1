package replica

import (
	"bytes"
	"errors"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// remains is what files that cannot be opened still tell.
type remains struct {
	members []raft.Server
	gaps    []wal.Gap
	group   uint64 // 0 if unknown

	end          raftlog.EntryID // of the log, or else of the newest snapshot
	last         *raft.Log       // that entry, if the log has it
	logEndIsRead fact.Truth
	storeFitsLog fact.Truth

	newer error // about the first file or entry of a later release, if the damage hides one
}

// noteNewer keeps the first error that is about a later release's data.
func (m *remains) noteNewer(err error) {
	if m.newer == nil && errors.Is(err, record.ErrVersion) {
		m.newer = err
	}
}

// survey reads the member's files.
func (s *standIn) survey(cfg *Config) {
	for _, p := range cfg.Peers {
		s.members = append(s.members, raft.Server{ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Address)})
	}
	o := snapshots.Options{FS: s.fs, Dir: s.fs.PathJoin(s.dir, datadir.SnapshotsDir), Cluster: cfg.Cluster, Shard: cfg.Shard, Logger: cfg.Logger}
	if all, err := snapshots.Open(o); err == nil {
		newest, err := all.Newest()
		s.noteNewer(err)
		if newest != nil {
			s.members, s.end = newest.Raft.Configuration.Servers, raftlog.EntryID{Index: newest.Raft.Index, Term: newest.Raft.Term}
		}
		all.Close()
	}
	since := s.end.Index
	var err error
	s.gaps, err = s.readLog(func(l *raft.Log) {
		if l.Type == raft.LogConfiguration && l.Index > since {
			s.members = raft.DecodeConfiguration(l.Data).Servers
		}
		if l.Type == raft.LogCommand {
			s.noteNewer(statemachine.CheckCommand(l))
		}
		if l.Index >= since {
			s.end, s.last = raftlog.EntryID{Index: l.Index, Term: l.Term}, new(*l)
			s.last.Data, s.last.Extensions = slices.Clone(l.Data), nil
		}
	})
	if err == nil {
		s.logEndIsRead = fact.Yes
	}
	s.noteNewer(err)
	stores, _ := datadir.Stores(s.fs, s.dir) // a reseed cannot move files that it cannot list
	for _, name := range stores {
		s.noteNewer(sharddir.CheckVersions(s.fs, s.fs.PathJoin(s.dir, name)))
	}
	if s.newer == nil {
		s.storeFitsLog, s.group = s.readStore(), s.readGroup()
	}
}

// readStore says whether the store has nothing after s.end.
func (s *standIn) readStore() fact.Truth {
	switch applied, err := s.storeIndex(); {
	case err == nil:
		return fact.Of(applied <= s.end.Index)
	case s.logIsIntact(): // a store applies only what the log has
		return fact.Yes
	}
	return fact.Unknown
}

func (s *standIn) storeIndex() (uint64, error) {
	name, err := datadir.LiveStore(s.fs, s.dir)
	if err != nil {
		return 0, err
	}
	if name == "" {
		return 0, datadir.CheckNoStore(s.fs, s.dir)
	}
	shard, err := store.Open(s.fs, s.fs.PathJoin(s.dir, name), store.Options{})
	if err != nil {
		return 0, err
	}
	return shard.HighestIndex(), shard.Close()
}

func (s *standIn) logIsIntact() bool {
	sum, err := wal.Verify(s.fs, s.fs.PathJoin(s.dir, datadir.WalDir), func(wal.Finding) {})
	return err == nil && sum.Segments > 0 && sum.Damaged == 0
}

// readGroup returns the id of the Raft group from the first store that tells it.
func (s *standIn) readGroup() uint64 {
	names, _ := datadir.Stores(s.fs, s.dir) // the group stays unknown
	for _, name := range names {
		var id storagepb.Identity
		encoded, err := sharddir.ReadIdentity(s.fs, s.fs.PathJoin(s.dir, name))
		if errors.Join(err, proto.Unmarshal(encoded, &id)) == nil && id.Group != 0 {
			return id.Group
		}
	}
	return 0
}

// leaderHasEnd compares the last entry with the leader's. If that is compacted, the terms must do. They prove something
// only within one group.
func (s *standIn) leaderHasEnd(r *Replica, leader *storagepb.StatusResponse) fact.Truth {
	if s.end.Index == 0 {
		return fact.Yes
	}
	if leader.LastIndex < s.end.Index {
		return fact.No
	}
	at := raft.Server{ID: raft.ServerID(leader.Id), Address: raft.ServerAddress(leader.LeaderAddress)}
	if theirs, _ := r.transport.EntriesOf(at, s.end.Index, s.end.Index); len(theirs) == 1 && s.last != nil {
		return fact.Of(sameEntry(s.last, theirs[0]))
	}
	sameGroup := s.group != 0 && s.group == leader.GetIdentity().GetGroup()
	term := termsOf(leader).At(s.end.Index)
	if !sameGroup || term == 0 || leader.SnapshotIndex < s.end.Index {
		return fact.Unknown
	}
	return fact.Of(term == s.end.Term)
}

// sameEntry also tells the entries of two groups apart, which were not appended in the same nanosecond.
func sameEntry(a, b *raft.Log) bool {
	return a.Term == b.Term && a.AppendedAt.Equal(b.AppendedAt) && bytes.Equal(a.Data, b.Data)
}

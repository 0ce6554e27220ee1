package replica

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// asideEmptied is a data directory with the shard as it was before its site gave up a branch. It stays until the site has
// copied the records up to the fork again, because the other site may be lost before that. The number is the fork.
const asideEmptied = "aside-until-%d"

// asideDraft is asideEmptied while it is written or deleted.
const asideDraft = "aside-draft"

// keepUntilCopied implements statemachine.Options.BeforeEmpty. The other site has the records up to the fork, so the
// shard goes on if it cannot keep them.
func (r *Replica) keepUntilCopied(s *store.Shard, at raftlog.EntryID, fork uint64) {
	if _, has := r.emptiedFork(); has { // that one goes further than a copy which has not reached its fork
		return
	}
	dir := r.path(fmt.Sprintf(asideEmptied, fork))
	err := errors.New("the disk has no room for two copies")
	if hasRoomBeside(r.fs, r.cfg.DataDir, r.cfg.DiskReserveBytes) != fact.No {
		err = r.writeDataDir(dir, s, at)
	}
	if err != nil {
		r.cfg.Logger.Warn("the shard is emptied without a copy: only the other site has its records now", "because", err)
		return
	}
	r.cfg.Logger.Warn("the shard is emptied, and keeps its files until it has copied the other site's records", "directory", dir, "through", fork)
}

// writeDataDir makes dir the data directory of this member as it was before the entry at. Its tables are links.
func (r *Replica) writeDataDir(dir string, s *store.Shard, at raftlog.EntryID) error {
	draft := r.path(asideDraft)
	id, err := durable.ReadSealed(r.fs, r.path(datadir.IdentityFile))
	if err = errors.Join(err, r.fs.RemoveAll(draft), durable.MakeDir(r.fs, draft)); err != nil {
		return err
	}
	all, err := snapshots.Open(snapshots.Options{
		FS: r.fs, Dir: r.fs.PathJoin(draft, datadir.SnapshotsDir), Now: r.cfg.WallClock, OnNewest: func(*raft.SnapshotMeta) {}, Logger: r.cfg.Logger,
	})
	if err != nil {
		return err
	}
	defer all.Close()
	cut, members := s.Snapshot(), r.machine.Membership()
	defer cut.Release()
	err = errors.Join(
		all.Rewrite(snapshots.NewMeta(raft.SnapshotMeta{
			Version: raft.SnapshotVersionMax, Index: at.Index - 1, Term: at.Term,
			Configuration: raft.Configuration{Servers: members.Servers}, ConfigurationIndex: members.Index,
		}), cut),
		durable.ReplaceFile(r.fs, r.fs.PathJoin(draft, datadir.IdentityFile), durable.Seal(id)),
		datadir.Doubt{Reason: "its directory is from before its shard was emptied", Reseed: at.Term}.Write(r.fs, draft),
	)
	if err != nil {
		return errors.Join(err, r.fs.RemoveAll(draft))
	}
	return errors.Join(r.fs.Rename(draft, dir), durable.SyncDir(r.fs, r.cfg.DataDir))
}

// emptiedFork finds the directory asideEmptied.
func (r *Replica) emptiedFork() (fork uint64, has bool) {
	names, _ := r.fs.List(r.cfg.DataDir) // the next look finds it
	for _, name := range names {
		if _, err := fmt.Sscanf(name, asideEmptied, &fork); err == nil && name == fmt.Sprintf(asideEmptied, fork) {
			return fork, true
		}
	}
	return 0, false
}

// dropOnceCopied deletes asideEmptied when the shard has all its records up to the fork again. If the history has branched
// before that, they never return, and the directory is left to a person.
func (r *Replica) dropOnceCopied() {
	fork, has := r.emptiedFork()
	if !has {
		return
	}
	dir, shard := r.path(fmt.Sprintf(asideEmptied, fork)), r.machine.Shard()
	was := r.nameBeforeEmptied(dir)
	complete, _ := shard.Mark(store.Delivered) // before the name, which changes first
	switch {
	case was == "":
	case shard.Identity().Name().Shared(was) < fork:
		if name, err := nextAside(r.fs, r.cfg.DataDir); err == nil {
			r.cfg.Logger.Error(setAsideMessage, "directory", r.path(name), "reason", "its site was promoted before it had copied them again", "error", r.fs.Rename(dir, r.path(name)))
		}
	case complete >= fork:
		draft := r.path(asideDraft) // a half-deleted directory must not keep its name
		err := errors.Join(r.fs.RemoveAll(draft), r.fs.Rename(dir, draft), r.fs.RemoveAll(draft))
		r.cfg.Logger.Warn("deleting the files from before the shard was emptied: it has their records again", "error", err)
	}
}

// nameBeforeEmptied returns the history of the store in dir. It is "" if that is unknown, or while the entry that empties the
// live store is being applied.
func (r *Replica) nameBeforeEmptied(dir string) lineage.Name {
	all, err := snapshots.Open(snapshots.Options{FS: r.fs, Dir: r.fs.PathJoin(dir, datadir.SnapshotsDir), Logger: r.cfg.Logger})
	if err != nil {
		return ""
	}
	defer all.Close()
	kept, _ := all.Newest()
	if applied, _ := r.machine.Applied(); kept == nil || applied <= kept.Raft.Index {
		return ""
	}
	var id storagepb.Identity
	if encoded, err := all.Identity(kept.Raft.ID); errors.Join(err, proto.Unmarshal(encoded, &id)) != nil {
		return ""
	}
	return id.Name()
}

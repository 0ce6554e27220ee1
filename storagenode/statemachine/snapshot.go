package statemachine

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// errReplaying means that the machine has not yet been handed every entry that the store
// holds.
var errReplaying = errors.New("no snapshot: the log is still being replayed to where the store was")

// Snapshot implements raft.FSM. The snapshot's data must not be ahead of its index.
// Otherwise a member that restores it would have a log that ends before its store, which
// looks like a log that has lost its end.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) {
	m.turn.Lock()
	defer m.turn.Unlock()
	c, err := m.capture()
	if err != nil {
		return nil, err
	}
	return c, nil
}

// RewriteSnapshot writes the newest snapshot again from the store. Raft takes none until it has handed over an entry
// since its start. RewriteSnapshot fails once it has.
func (m *Machine) RewriteSnapshot(newest *snapshots.Meta) error {
	c, err := m.captureAt(newest)
	if err != nil {
		return err
	}
	defer c.Release()
	return m.o.Snapshots.Rewrite(newest, c.snapshot)
}

func (m *Machine) captureAt(s *snapshots.Meta) (*cut, error) {
	m.turn.Lock()
	defer m.turn.Unlock()
	if m.handed != s.Raft.Index || m.Shard().DurableIndex() < s.Covers {
		return nil, fmt.Errorf("no snapshot: the store is not at entry %d", s.Raft.Index)
	}
	return m.capture()
}

func (m *Machine) capture() (*cut, error) {
	switch highest := m.Shard().HighestIndex(); {
	case m.failed.Load():
		return nil, errors.New("no snapshot: an entry could not be applied")
	case m.lost:
		return nil, errors.New("no snapshot: the log could not be written, and Raft is about to start again")
	case m.handed < highest:
		return nil, fmt.Errorf("%w: entry %d of %d", errReplaying, m.handed, highest)
	}
	v := m.View()
	if v == nil {
		return nil, errors.New("no snapshot: the store is being closed")
	}
	m.bytes, m.trimWaits = 0, false
	return &cut{m: m, view: v, snapshot: v.Shard.Snapshot()}, nil
}

// cut is the state of the store at one index, before it is written.
type cut struct {
	m        *Machine
	view     *View
	snapshot *store.Snapshot
	released bool
}

// Persist implements raft.FSMSnapshot.
func (c *cut) Persist(sink raft.SnapshotSink) error {
	own, ok := sink.(*snapshots.Sink)
	if !ok {
		return fmt.Errorf("snapshot: sink of type %T, want *snapshots.Sink", sink)
	}
	if err := own.Persist(c.snapshot); err != nil {
		return err
	}
	c.m.metrics.snapshots.Inc()
	return nil
}

// Release implements raft.FSMSnapshot.
func (c *cut) Release() {
	if c.released {
		return
	}
	c.released = true
	c.snapshot.Release()
	c.view.Release()
}

// Restore implements raft.FSM. It reads only the header of the stream, because the snapshot's files are already on this
// disk and are linked into place. An error stops the node, because Raft already considers the snapshot installed. The
// next start adopts the snapshot.
func (m *Machine) Restore(r io.ReadCloser) error {
	m.turn.Lock()
	defer m.turn.Unlock()
	meta, err := m.o.Snapshots.MetaOf(r)
	if err == nil {
		err = m.adopt(&meta)
	}
	if err != nil {
		m.fail(fmt.Errorf("restore of a snapshot: %w", err))
		return err
	}
	m.o.OnMembers(meta.Raft.Configuration.Servers)
	m.metrics.restores.Inc()
	return nil
}

// supersedes reports whether the old store may be deleted in favour of a snapshot's. A trim or a move takes records away
// only after its own proof, so there it is enough that the snapshot continues the same log.
func (m *Machine) supersedes(meta *snapshots.Meta, next, old *store.Shard) bool {
	switch next.Compare(old) {
	case store.Holding:
		return true
	case store.Departed:
		return m.o.Continues != nil && m.o.Continues(old.HighestIndex(), meta)
	default:
		return false
	}
}

// adopt makes a snapshot's data the live store. After a crash, either the old store or
// the new one is live: the new directory is complete and on disk before CURRENT names it.
func (m *Machine) adopt(meta *snapshots.Meta) error {
	m.chains.applying.Lock()
	defer m.chains.applying.Unlock()
	fs := m.o.FS
	old := m.live.Load()
	name := datadir.NextStore(fs.PathBase(old.dir))
	dir := fs.PathJoin(m.o.DataDir, name)
	if err := m.o.Snapshots.Link(meta.Raft.ID, dir); err != nil {
		return err
	}
	shard, err := store.Open(fs, dir, m.o.Store)
	if err != nil {
		return err
	}
	if m.o.KeepLost != nil && !m.supersedes(meta, shard, old.shard) {
		if err := m.o.KeepLost(old.shard); err != nil {
			return errors.Join(err, shard.Close())
		}
	}
	if err := datadir.SetLiveStore(fs, m.o.DataDir, name); err != nil {
		return errors.Join(err, shard.Close())
	}
	m.live.Store(newLiveStore(fs, dir, shard))
	m.bytes, m.handed, m.chains.whole = 0, meta.Raft.Index, shard.HighestIndex()
	m.membership.Store(membershipOf(meta))
	m.setApplied(max(meta.Raft.Index, meta.Covers))
	m.noteReplay()
	old.retire(true)
	m.o.Logger.Info("snapshot restored", "id", meta.Raft.ID, "store", name, "applied", meta.Raft.Index)
	return nil
}

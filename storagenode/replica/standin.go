package replica

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// standIn holds the files of a member that cannot be opened. It belongs to an empty replica in memory, which takes no part
// in the shard, but shows a status and metrics, and talks to the other members.
type standIn struct {
	fs      vfs.FS
	dir     string
	cause   error
	members []raft.Server // as far as the files tell
	gaps    []wal.Gap
	reading sync.Mutex // bounds the memory for reading the log

	leader  atomic.Pointer[raft.Server] // the last one that has called
	waiting atomic.Pointer[error]       // why the repair cannot go on
}

// OpenOrRepair is Open for a node that heals itself. If the files are too damaged to open, it returns a replica that
// serves nothing. That replica repairs the log from the other members, or decides to reseed the member, and then passes
// ErrReopen to OnFatal. A shard's only member fails as in Open.
func OpenOrRepair(cfg Config) (*Replica, error) {
	r, cause := Open(cfg)
	unreadable := durable.IsUnreadable(cause) && !errors.Is(cause, wal.ErrPoisoned) && !errors.Is(cause, durable.ErrSyncFailed)
	if !errors.Is(cause, record.ErrCorrupt) && !unreadable {
		return r, cause
	}
	cfg = cfg.withDefaults()
	lock, err := datadir.Lock(cfg.FS, cfg.DataDir)
	if err != nil {
		return nil, errors.Join(cause, err)
	}
	s := &standIn{fs: cfg.FS, dir: cfg.DataDir, cause: errors.New(withoutAdvice(cause))}
	if s.survey(&cfg); len(s.members) == 1 && string(s.members[0].ID) == cfg.ID {
		return nil, errors.Join(fmt.Errorf("%w; no other member has a copy: keep the directory, and restore the shard from the lake", cause), lock.Close())
	}
	cfg.Logger.Error("the member's files cannot be opened: it waits to repair them from the other members", "error", s.cause)
	r = newReplica(inMemory(cfg))
	r.standIn, r.closers = s, []io.Closer{lock}
	r.withdrawn.Store(&datadir.Doubt{Reason: s.cause.Error()})
	if err := r.open(); err != nil {
		return nil, errors.Join(cause, err, r.closeFiles())
	}
	r.background.Go(func() { s.run(r) })
	return r, nil
}

func inMemory(cfg Config) Config {
	cfg.FS, cfg.DataDir, cfg.WAL = memoryOn{vfs.NewMem(), cfg.FS, cfg.DataDir}, "stand-in", wal.Options{SegmentBytes: 8 << 10, MetricLabels: cfg.WAL.MetricLabels}
	cfg.OpenStable = func(vfs.FS, string) (StableStore, error) { return stablestore.New(raft.NewInmemStore()), nil }
	cfg.Peers, cfg.Join, cfg.Recover, cfg.DiskReserveBytes, cfg.BallastBytes = nil, true, "", -1, -1
	return cfg
}

// memoryOn reports the free space of the member's real disk.
type memoryOn struct {
	vfs.FS
	disk vfs.FS
	dir  string
}

// GetDiskUsage implements vfs.FS.
func (m memoryOn) GetDiskUsage(string) (vfs.DiskUsage, error) { return m.disk.GetDiskUsage(m.dir) }

// survey finds the gaps in the log, and the last membership that can be read.
func (s *standIn) survey(cfg *Config) {
	for _, p := range cfg.Peers {
		s.members = append(s.members, raft.Server{ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Address)})
	}
	var since uint64
	o := snapshots.Options{FS: s.fs, Dir: s.fs.PathJoin(s.dir, datadir.SnapshotsDir), Cluster: cfg.Cluster, Shard: cfg.Shard, Logger: cfg.Logger}
	if all, err := snapshots.Open(o); err == nil {
		if newest, _ := all.Newest(); newest != nil {
			s.members, since = newest.Raft.Configuration.Servers, newest.Raft.Index
		}
		all.Close()
	}
	s.gaps = s.readLog(func(l *raft.Log) {
		if l.Type == raft.LogConfiguration && l.Index > since {
			s.members = raft.DecodeConfiguration(l.Data).Servers
		}
	})
}

func (s *standIn) readLog(each func(*raft.Log)) []wal.Gap {
	s.reading.Lock()
	defer s.reading.Unlock()
	gaps, _ := wal.Salvage(s.fs, s.fs.PathJoin(s.dir, datadir.WalDir), each) // a log that cannot be read is reseeded
	return gaps
}

func (s *standIn) run(r *Replica) {
	for {
		err := s.repair(r)
		if err == nil {
			r.fatal(ErrReopen)
			return
		}
		if was := s.waiting.Swap(&err); was == nil || (*was).Error() != err.Error() {
			r.cfg.Logger.Warn("the repair waits", "reason", err)
		}
		if !sleep.Together(r.ctx, r.cfg.DiskCheckInterval) {
			return
		}
	}
}

// repair returns nil once a new start is worth trying.
func (s *standIn) repair(r *Replica) error {
	others := slices.DeleteFunc(slices.Clone(s.members), func(m raft.Server) bool { return string(m.ID) == r.cfg.ID })
	if leader := s.leader.Load(); leader != nil && !slices.Contains(others, *leader) {
		others = append(others, *leader)
	}
	term, err := r.canBeSpared(others) // first, so that a reseed follows only an attempt that could reach the others
	gaps := len(s.gaps)
	was, _ := datadir.ReadDoubt(s.fs, s.dir)
	s.gaps = slices.DeleteFunc(s.gaps, func(g wal.Gap) bool {
		tried := was.Reason == reasonFilled && was.Index == g.Next // the disk has not kept the copy
		return !tried && slices.ContainsFunc(others, func(from raft.Server) bool { return s.fill(r, &g, from) == nil })
	})
	if len(s.gaps) < gaps {
		return nil
	}
	if err != nil {
		return err
	}
	d := datadir.Doubt{Reason: s.cause.Error(), Aside: asideDamaged, Reseed: term}
	if was.Differs {
		d.Reason, d.Differs = was.Reason, true
		if d.Aside, err = nextAside(s.fs, s.dir); err != nil {
			return err
		}
	}
	return d.Write(s.fs, s.dir)
}

const reasonFilled = "entries of its log were damaged"

// fill closes a gap with another member's entries. They come in one answer, and so from one state of its log.
func (s *standIn) fill(r *Replica, g *wal.Gap, from raft.Server) error {
	entries, err := r.transport.EntriesOf(from, g.First, g.Next)
	if err != nil {
		return err
	}
	if err := g.Fill(s.fs, entries); err != nil {
		return err
	}
	r.cfg.Logger.Warn("damaged log entries were copied from another member", "first", g.First, "last", g.Next-1, "from", from.ID)
	return doubtTail(s.fs, s.dir, reasonFilled, raftlog.EntryID{Index: g.Next, Term: g.NextTerm})
}

// entriesBytesMax bounds an answer with log entries. A member with a larger gap is reseeded.
const entriesBytesMax = 8 << 20

// Entries implements transport.Witness.
func (p peers) Entries(first, last uint64) (entries []*raft.Log) {
	r, bytes := p.r, 0
	add := func(l *raft.Log) bool {
		if l.Index != first+uint64(len(entries)) || l.Index > last || bytes > entriesBytesMax || raftlog.IsSynthetic(l) {
			return false
		}
		bytes += len(l.Data) + len(l.Extensions) + 64
		own := *l
		own.Data, own.Extensions = slices.Clone(l.Data), slices.Clone(l.Extensions)
		entries = append(entries, &own)
		return true
	}
	if r.standIn != nil {
		r.standIn.readLog(func(l *raft.Log) { add(l) })
		return entries
	}
	var l raft.Log
	for index := first; r.logs.GetLog(index, &l) == nil && add(&l); index++ {
	}
	for _, e := range entries { // a leader may have replaced some between the reads
		if term, err := r.logs.TermAt(e.Index); err != nil || term != e.Term {
			return nil
		}
	}
	return entries
}

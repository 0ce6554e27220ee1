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

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// standIn holds the files of a member that cannot be opened. It belongs to an empty replica in memory, which takes no part
// in the shard, but shows a status and metrics, and talks to the other members.
type standIn struct {
	remains
	fs           vfs.FS
	dir          string
	cause        error
	reserveBytes int64
	reading      sync.Mutex // bounds the memory for reading the log

	leader  atomic.Pointer[raft.Server] // the last one that has called
	waiting atomic.Pointer[error]       // why the repair cannot go on
}

// OpenOrRepair is Open for a node that heals itself. If the files are too damaged to open, it returns a replica that
// serves nothing. That replica repairs the log from the other members, or decides to reseed the member, and then passes
// ErrReopen to OnFatal. A shard's only member fails as in Open, and so does one that has data of a later release.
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
	s := &standIn{fs: cfg.FS, dir: cfg.DataDir, reserveBytes: cfg.DiskReserveBytes, cause: errors.New(withoutAdvice(cause))}
	s.survey(&cfg)
	if s.newer != nil {
		return nil, errors.Join(s.newer, lock.Close())
	}
	if len(s.members) == 1 && string(s.members[0].ID) == cfg.ID {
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

func (s *standIn) readLog(each func(*raft.Log)) ([]wal.Gap, error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	return wal.Salvage(s.fs, s.fs.PathJoin(s.dir, datadir.WalDir), each)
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
	shard, leader := r.askShard(others) // first, so that a reseed follows only an attempt that could reach the others
	gaps := len(s.gaps)
	was, _ := datadir.ReadDoubt(s.fs, s.dir)
	s.gaps = slices.DeleteFunc(s.gaps, func(g wal.Gap) bool {
		tried := was.Reason == reasonFilled && was.Index == g.Next // the disk has not kept the copy
		return !tried && slices.ContainsFunc(others, func(from raft.Server) bool { return s.fill(r, &g, from) == nil })
	})
	if len(s.gaps) < gaps {
		return nil
	}
	if _, waits := shard.obstacle(); waits && s.mendCurrent(r) {
		return nil
	}
	return s.planReseed(r, shard, leader, was)
}

// planReseed records what the next start does with the files, or returns why they must stay.
func (s *standIn) planReseed(r *Replica, shard shardFacts, leader *storagepb.StatusResponse, was datadir.Doubt) error {
	name, noName := nextAside(s.fs, s.dir)
	f := reseedFacts{
		shard: shard, differs: was.Differs, logEndIsRead: s.logEndIsRead, storeFitsLog: s.storeFitsLog,
		hasFreeName: fact.Of(noName == nil), hasRoom: hasRoomBeside(s.fs, s.dir, s.reserveBytes),
	}
	if leader != nil {
		f.leaderHasEnd = s.leaderHasEnd(r, leader)
	}
	d := datadir.Doubt{Reason: s.cause.Error(), Differs: was.Differs, Reseed: leader.GetTerm()}
	if was.Differs {
		d.Reason = was.Reason
	}
	switch step := f.decide(); step {
	case replaceFiles:
		d.Aside = asideDamaged
	case keepFiles:
		d.Aside = name
	case awaitFreeName:
		return noName
	default:
		return errors.New(reseedWaits[step])
	}
	return d.Write(s.fs, s.dir)
}

var reseedWaits = map[reseedStep]string{
	awaitLeader:     "the other members have no leader, and these files may have records that they lack: keep them; " + recoverAdvice,
	awaitMembership: "the member is not part of the shard",
	awaitQuorum:     "the other voters are not a quorum of sound members",
	awaitRoom: "its files may have records that the shard lacks, and the disk has no room for a second copy: " +
		"grow the disk, or stop the member and move its files away",
}

// mendCurrent names the live store again if that file is damaged, and there is only one store. A reseed would mend it
// too, but the others may be waiting for this member's log.
func (s *standIn) mendCurrent(r *Replica) bool {
	_, err := datadir.LiveStore(s.fs, s.dir)
	stores, _ := datadir.Stores(s.fs, s.dir)
	if !errors.Is(err, record.ErrCorrupt) || len(stores) != 1 || datadir.SetLiveStore(s.fs, s.dir, stores[0]) != nil {
		return false
	}
	r.cfg.Logger.Warn("the name of the live store was damaged, and is written again: check the disk", "store", stores[0])
	return true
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
		_, _ = r.standIn.readLog(func(l *raft.Log) { add(l) }) // the caller checks what it gets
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

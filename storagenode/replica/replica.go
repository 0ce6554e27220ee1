package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/disk"
	"github.com/countinghouse/countinghouse/storagenode/migrate/boltlog"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/transport"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// The Raft library's keys in the stable store.
const (
	currentTermKey  = "CurrentTerm"
	lastVoteTermKey = "LastVoteTerm"
)

// Replica is one member of a shard: its log, its store and its Raft instance. All methods
// may be called from any goroutine.
type Replica struct {
	ownedMu sync.Mutex // keeps the first instruments from replacing a list that was just assigned

	cfg       Config
	transport *transport.Transport
	snapshots *snapshots.Store
	machine   *statemachine.Machine
	logs      *raftlog.Log
	wal       *wal.WAL // beneath logs
	stable    *raftlog.Stable
	closers   []io.Closer // everything that Open has opened, in order
	// recoveries lists the completed recoveries, oldest first. It does not change after Open.
	recoveries     []datadir.Recovery
	fs             vfs.FS // cfg.FS, watched by disk
	disk           *disk.Disk
	health         atomic.Pointer[health] // never nil after Open
	metrics        *metrics
	inFlight       *semaphore.Weighted
	check          leaderCheck
	abstention     abstention
	budget         int64 // size of inFlight, in bytes
	wantsSnapshot  chan struct{}
	snapshotWanted atomic.Pointer[time.Time] // last

	ctx         context.Context // done after Close
	cancel      context.CancelFunc
	background  sync.WaitGroup
	fatalOnce   sync.Once
	stranger    atomic.Pointer[rpcerr.Error] // see CheckBelongs
	metStranger atomic.Bool                  // AdmitGroup has refused a message
	broken      atomic.Bool                  // a fatal error was reported
	closed      atomic.Bool
	withdrawn   atomic.Pointer[datadir.Doubt] // see checkServes
	standIn     *standIn                      // see OpenOrRepair

	// gate is read-locked while a proposal is handed to Raft, and write-locked while the
	// Raft instance is replaced.
	gate       sync.RWMutex
	current    atomic.Pointer[instance]
	pending    atomic.Int64 // proposals that Raft has not answered
	restarting sync.Mutex

	leadMu   sync.Mutex
	leadEnds chan struct{} // closed when the node stops leading; guarded by leadMu

	// snapshotBefore is the last entry of the snapshot before the newest.
	snapshotBefore atomic.Pointer[raftlog.EntryID]

	repaired  atomic.Pointer[repaired] // the last repair, or nil
	repairing atomic.Bool              // watchDamage is making its first attempt
	scrubbed  atomic.Int64             // when the last full scrub ended, in Unix nanoseconds

	endReplay func() // called when the state machine has every entry that the log held at the start

	placement     placement
	resignation   resignation
	transferring  sync.Mutex                // held during a leadership transfer
	transferStuck atomic.Pointer[time.Time] // since when a leadership transfer blocks all entries; nil while none does
}

// Open opens or creates the member's data directory and joins the shard. Register the
// replica's Transport with the gRPC server that serves cfg.Address.
//
// Errors name the remedy. Some match datadir.ErrLocked, datadir.ErrIdentity,
// record.ErrVersion or record.ErrCorrupt.
func Open(cfg Config) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	r := newReplica(cfg.withDefaults())
	if err := r.open(); err != nil {
		r.closeFiles()
		return nil, err
	}
	return r, nil
}

func newReplica(cfg Config) *Replica {
	r := &Replica{
		cfg: cfg, metrics: newMetrics(),
		budget: cfg.InFlightBytes, inFlight: semaphore.NewWeighted(cfg.InFlightBytes),
		wantsSnapshot: make(chan struct{}, 1), leadEnds: make(chan struct{}), endReplay: func() {},
	}
	r.health.Store(new(health))
	r.resignation.renew()
	r.ctx, r.cancel = context.WithCancel(transport.WithIdentity(context.Background(), cfg.Cluster, cfg.Shard))
	return r
}

func (r *Replica) open() error {
	if err := r.openFiles(); err != nil {
		return err
	}
	if err := r.recover(); err != nil {
		return err
	}
	if err := r.openAbstention(); err != nil {
		return err
	}
	if err := r.bootstrap(); err != nil {
		return err
	}
	if err := r.watchReplay(); err != nil {
		return err
	}
	r.disk.CheckFiles()
	if err := r.startRaft(); err != nil {
		return err
	}
	r.transport.SetHandler(peers{r})
	r.disk.Watch(r.cfg.DiskCheckInterval, nil)
	r.background.Go(r.placeLead)
	r.background.Go(r.takeWantedSnapshots)
	r.background.Go(r.watchDamage)
	r.background.Go(r.keepScrubbing)
	r.background.Go(r.watchMembers)
	r.background.Go(r.watchChains)
	r.background.Go(failover{r}.watch)
	return nil
}

func (r *Replica) openFiles() error {
	// Set up the disk guard first: startup too must be able to free space on a full disk, and must not hang.
	r.disk = r.cfg.disk(r.fatal, r.noteVanished)
	r.fs = r.disk.FS()
	lock, err := datadir.Lock(r.fs, r.cfg.DataDir)
	if err != nil {
		return err
	}
	r.closers = append(r.closers, lock)
	if err := r.setAside(); err != nil {
		return err
	}
	if _, err := datadir.Assign(r.fs, r.cfg.DataDir, r.identity()); err != nil {
		return err
	}
	r.disk.Check()
	if err := r.noticeCopy(); err != nil {
		return err
	}
	newest, err := r.openSnapshots()
	if err != nil {
		return err
	}
	if err := r.openLogs(newest); err != nil {
		return err
	}
	if err := r.openStore(newest); err != nil {
		return err
	}
	r.cfg.Transport.Log, r.cfg.Transport.Raft = r.logs, r.raft
	r.cfg.Transport.MayVote, r.cfg.Transport.OnCaughtUp = r.mayVote, r.endAbstention
	r.cfg.Transport.Witness = peers{r}
	r.cfg.Transport.Group = func() string { return r.group().String() }
	r.transport = transport.New(r.cfg.Transport)
	return nil
}

func (r *Replica) identity() datadir.Identity {
	return datadir.Identity{
		Cluster: r.cfg.Cluster, Shard: r.cfg.Shard, ID: r.cfg.ID,
		Peers: r.cfg.Peers,
	}
}

// fatal reports the first fatal error. The process must end after it.
func (r *Replica) fatal(err error) {
	r.fatalOnce.Do(func() {
		r.broken.Store(true)
		if errors.Is(err, ErrReopen) {
			r.cfg.Logger.Warn(err.Error())
		} else {
			r.cfg.Logger.Error("the node must stop", "error", err)
		}
		r.cfg.OnFatal(err)
	})
}

func (r *Replica) path(name string) string { return r.cfg.FS.PathJoin(r.cfg.DataDir, name) }

func (r *Replica) openLogs(newest *snapshots.Meta) error {
	stable, err := r.cfg.OpenStable(r.cfg.FS, filepath.Clean(r.path(datadir.StableFile)))
	if err != nil {
		return err
	}
	r.closers = append(r.closers, stable)
	if own, is := stable.(*stablestore.Store); is {
		stable = mendedStable{own, r}
	}
	r.stable = raftlog.NewStable(stable, r.disk)
	logs, err := r.openWAL(newest)
	if err != nil {
		return err
	}
	r.wal, r.closers = logs, append(r.closers, logs)
	r.logs = raftlog.New(logs, r.disk, r.entriesLost)
	r.closers = append(r.closers, r.logs)
	return r.checkTerm()
}

// checkTerm returns an error if the stable store's term is older than the log. Then the stable store was lost, and with
// it the member's vote, so it could vote twice in one term.
func (r *Replica) checkTerm() error {
	last, err := r.logs.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	var entry raft.Log
	if err := r.logs.GetLog(last, &entry); err != nil {
		return err
	}
	term, err := r.stable.Uint64(currentTermKey)
	if err != nil {
		return err
	}
	if term < entry.Term {
		return fmt.Errorf("%s: %w: the current term in it is %d, but the log's last entry, %d, is of term %d: replace the member",
			r.path(datadir.StableFile), record.ErrCorrupt, term, last, entry.Term)
	}
	return nil
}

func (r *Replica) openWAL(newest *snapshots.Meta) (*wal.WAL, error) {
	o := r.cfg.WAL
	o.OnFatal, o.BeforeCut = r.fatal, r.beforeCut
	if o.ReplayBytes == 0 {
		o.ReplayBytes = replayBytes(r.cfg.Store.MemtablesMax(), debug.SetMemoryLimit(-1))
	}
	if newest != nil {
		o.ReplayFrom = newest.Raft.Index
	}
	if found, _ := boltlog.Exists(r.fs, r.cfg.DataDir); found { // Migrate reports an error
		r.cfg.Logger.Info("moving the Raft log from boltdb to the WAL")
	}
	if err := boltlog.Migrate(r.fs, r.cfg.DataDir, o.ReplayFrom, o); err != nil {
		return nil, err
	}
	w, err := wal.Open(r.fs, r.path(datadir.WalDir), o)
	if err == nil {
		r.endReplay = w.EndReplay
	}
	return w, err
}

// openSnapshots opens the snapshots and returns the newest, nil for none.
func (r *Replica) openSnapshots() (newest *snapshots.Meta, err error) {
	r.snapshots, err = snapshots.Open(snapshots.Options{
		FS: r.fs, Dir: r.path(datadir.SnapshotsDir), Cluster: r.cfg.Cluster, Shard: r.cfg.Shard, ReserveBytes: r.cfg.DiskReserveBytes,
		Now: r.cfg.WallClock, Damaged: func() bool { return r.damage() != nil }, OnNewest: r.noteNewest, Terms: r.termsUpTo, Logger: r.cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	return r.snapshots.Newest()
}

// openStore opens the live store and brings it up to the newest snapshot.
func (r *Replica) openStore(newest *snapshots.Meta) (err error) {
	r.machine, err = statemachine.Open(statemachine.Options{
		FS: r.fs, DataDir: r.cfg.DataDir, Store: r.storeOptions(), Snapshots: r.snapshots, SnapshotBytes: r.cfg.SnapshotBytes,
		AwaitDurable: r.beforeApply, WantSnapshot: r.wantSnapshot, TrimMayWait: r.trimMayWait, OnMembers: r.setMembers,
		KeepLost: r.keepLost, Continues: r.continuedBy, BeforeEmpty: r.keepUntilCopied, OnFatal: r.cannotApply, Logger: r.cfg.Logger,
	})
	if err != nil {
		return err
	}
	if newest != nil {
		r.noteNewest(&newest.Raft)
	}
	if err := r.machine.CatchUp(newest); err != nil {
		return err
	}
	return r.checkLog(newest)
}

// beforeApply waits until a committed entry is on disk. The log then remembers that it is committed; see peers.Screen.
func (r *Replica) beforeApply(ctx context.Context, index uint64) error {
	err := r.logs.AwaitDurable(ctx, index)
	if err == nil {
		r.wal.NoteCommitted(index)
	}
	return err
}

func (r *Replica) storeOptions() store.Options {
	o := r.cfg.Store
	o.Disk, o.OnFatal = r.disk, r.fatal
	o.Peers, o.OnRepaired = r.storePeers, r.fileRepaired
	o.OnIndexDiscarded = func(damage error) { r.cfg.Logger.Warn("the index is built again from the records", "cause", damage) }
	return o
}

// noteNewest tells the log where the newest snapshot ends.
func (r *Replica) noteNewest(m *raft.SnapshotMeta) {
	r.snapshotBefore.Store(new(r.logs.SnapshotEntry()))
	r.logs.SetSnapshotEntry(raftlog.EntryID{Index: m.Index, Term: m.Term})
}

// bootstrap gives an empty member its first membership. Every first voter has the same
// list, so all their logs begin with the same entry.
func (r *Replica) bootstrap() error {
	has, err := raft.HasExistingState(r.logs, r.stable, r.snapshots)
	if err == nil && has && !r.cfg.Join {
		has, err = r.undoBootstrap()
	}
	if err != nil || has || r.cfg.Join {
		return err
	}
	if len(r.cfg.Peers) == 0 {
		return fmt.Errorf("%s holds no data yet: name the shard's first voters (--peers) or start the node to be added later (--join)", r.cfg.DataDir)
	}
	var c raft.Configuration
	for _, p := range r.cfg.Peers {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Address)})
	}
	return raft.BootstrapCluster(r.cfg.raftConfig(nil), r.logs, r.stable, r.snapshots, r.transport, c)
}

// undoBootstrap reverts an interrupted bootstrap. It returns true if the member holds any
// other state. raft.BootstrapCluster stores term 1 first and the membership second. A
// member that has only the term would never get a membership. Term 1 can have no other
// origin: the first election is held in term 2.
func (r *Replica) undoBootstrap() (more bool, err error) {
	last, err := r.logs.LastIndex()
	if err != nil || last > 0 {
		return true, err
	}
	snapshots, err := r.snapshots.List()
	if err != nil || len(snapshots) > 0 {
		return true, err
	}
	term, err := r.stable.Uint64(currentTermKey)
	if err != nil || term != 1 {
		return true, err
	}
	return false, r.stable.SetUint64([]byte(currentTermKey), 0)
}

// Transport returns the replica's transport. Register it with the node's gRPC server.
func (r *Replica) Transport() *transport.Transport { return r.transport }

// ID returns the member's id.
func (r *Replica) ID() string { return r.cfg.ID }

// Cluster returns the name of the cluster.
func (r *Replica) Cluster() string { return r.cfg.Cluster }

// Shard returns the name of the shard.
func (r *Replica) Shard() string { return r.cfg.Shard }

// setMembers tells the transport who the members are.
func (r *Replica) setMembers(members []raft.Server) {
	addresses := make(map[raft.ServerAddress]bool, len(members))
	for _, m := range members {
		addresses[m.Address] = true
	}
	r.transport.Retain(addresses)
}

// wantSnapshot requests a snapshot soon. Pending requests are coalesced.
func (r *Replica) wantSnapshot() {
	r.snapshotWanted.Store(new(time.Now()))
	select {
	case r.wantsSnapshot <- struct{}{}:
	default:
	}
}

// trimMayWait spares a shard that is trimmed often a snapshot each time, which would flush every stream.
func (r *Replica) trimMayWait() bool {
	last := r.snapshotWanted.Load()
	isRecent := last != nil && time.Since(*last) < r.cfg.SnapshotInterval
	hasRoom := r.disk.FreeBytes() > 8*uint64(r.cfg.SnapshotBytes)
	return isRecent && hasRoom
}

func (r *Replica) takeWantedSnapshots() {
	for retry := (<-chan time.Time)(nil); r.ctx.Err() == nil; {
		select {
		case <-retry: // on a full disk, no append would ask again
			r.wantSnapshot()
		case <-r.wantsSnapshot:
			if _, err := r.takeSnapshot(); err != nil {
				r.cfg.Logger.Warn("snapshot failed; it is tried again", "error", err)
				retry = time.After(r.cfg.SnapshotInterval)
			}
		case <-r.ctx.Done():
		}
	}
}

// Close stops the replica and releases the data directory. It does not transfer
// leadership: call TransferLeadership first. If a reader keeps the store pinned for a few
// seconds, Close returns an error.
func (r *Replica) Close() error {
	r.machine.Shard().Interrupt() // Raft can not stop while an entry waits for room
	r.restarting.Lock()
	again := r.closed.Swap(true)
	r.restarting.Unlock()
	if again {
		return nil
	}
	r.stopRaft()
	r.cancel()
	r.transport.Stop()
	r.background.Wait()
	return r.closeFiles()
}

// closeFiles closes whatever open has opened, even if open failed halfway.
func (r *Replica) closeFiles() error {
	r.cancel()
	var errs []error
	if r.snapshots != nil {
		r.snapshots.Close()
	}
	if r.machine != nil {
		errs = append(errs, r.closeStore())
	}
	if r.transport != nil {
		r.transport.Stop()
	}
	if r.disk != nil {
		r.disk.Close()
	}
	for i := len(r.closers) - 1; i >= 0; i-- {
		errs = append(errs, r.closers[i].Close())
	}
	return errors.Join(errs...)
}

func (r *Replica) closeStore() error {
	var err error
	if !r.broken.Load() {
		err = r.machine.Shard().Flush() // so that the next start replays little
	}
	if raftlog.IsFull(err) { // what was not flushed is still in the log
		r.cfg.Logger.Warn("the disk is full: the next start replays more of the log", "error", err)
		err = nil
	}
	return errors.Join(err, r.machine.Close())
}

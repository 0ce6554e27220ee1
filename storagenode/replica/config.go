package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/disk"
	"github.com/countinghouse/countinghouse/storagenode/raftlogger"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/transport"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// StableStore keeps a Raft server's term and vote. Each write is atomic, and on disk when
// it returns.
type StableStore interface {
	raft.StableStore
	io.Closer
}

func openBoltStable(_ vfs.FS, path string) (StableStore, error) { return stablestore.Open(path) }

// Config configures a replica. Cluster, Shard, ID, Address and DataDir are required. An
// empty data directory also needs Peers or Join.
type Config struct {
	Cluster string
	Shard   string
	ID      string
	// Address is the host:port under which the other members reach this node.
	Address string
	DataDir string
	// FS is the file system; default vfs.Default.
	FS vfs.FS
	// OpenStable opens the stable store at the path; default stablestore.Open,
	// which uses the operating system's file system.
	OpenStable func(fs vfs.FS, path string) (StableStore, error)
	// WallClock is the time for snapshot names and recovery records; default time.Now. It
	// may jump: no decision depends on it.
	WallClock func() time.Time

	// Peers are the shard's first voters, including this node. They are used once, when
	// the data directory is empty. Every first voter needs the same list.
	Peers []datadir.Peer
	// Join starts an empty node that waits until the shard adds it as a learner.
	Join bool
	// Recover makes this member its shard's only voter, for a shard that has lost its
	// quorum forever. The other members are abandoned, with every record that they
	// acknowledged without this one. Each token takes effect once.
	Recover string
	// Instruments are the shard's first instruments. A leader proposes them while the
	// shard owns none.
	Instruments []record.Symbol

	WAL   wal.Options
	Store store.Options

	// HeartbeatTimeout is how long a follower waits for its leader before it starts an
	// election; default 1 s. It must be well above the slowest fsync, because a heartbeat
	// can wait for the write before it.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes; default
	// HeartbeatTimeout.
	ElectionTimeout time.Duration
	// LeaderLease is how long a leader keeps leading without contact to a quorum; default
	// HeartbeatTimeout, and at most that.
	LeaderLease time.Duration
	// CommitTimeout is half the longest time until an idle follower learns that entries are committed; default 10 ms.
	CommitTimeout time.Duration
	// MaxAppendEntries is the maximum number of entries in an AppendEntries request and
	// in a group commit, 1 to 1024; default 256.
	MaxAppendEntries int
	// SnapshotEntries is the number of log entries after which the replica takes a
	// snapshot and truncates the log; default 16384.
	SnapshotEntries uint64
	// SnapshotBytes triggers a snapshot too, after this many bytes of unpacked batches; default 512 MiB.
	SnapshotBytes int64
	// SnapshotInterval is how often the log entries are counted, and a failed snapshot is retried; default 30 s.
	SnapshotInterval time.Duration
	// TrailingEntries is how many entries before a snapshot stay in the log, for
	// followers that lag a little; default 1024.
	TrailingEntries uint64

	// InFlightBytes bounds the batches that are proposed but not applied; default 64 MiB.
	InFlightBytes int64
	// CaughtUpEntries is how many log entries a member may lag and still count as caught up; default 256. A learner
	// must have caught up to be promoted. A restart is safe if a quorum of other voters has.
	CaughtUpEntries uint64
	// ApplyTimeout bounds how long a proposal waits until Raft accepts it; default 5 s.
	ApplyTimeout time.Duration

	// DiskReserveBytes is the free space below which appends are refused; 0 means the
	// default of 256 MiB, a negative number disables the check.
	DiskReserveBytes int64
	// BallastBytes is the size of a file that is deleted when the disk is full, so that
	// the node has room to recover; default 16 MiB, negative for none.
	BallastBytes int64
	// DiskCheckInterval is how often the free space is read and vanished files are looked for; default 1 s.
	DiskCheckInterval time.Duration
	// ScrubInterval is the pause between two scrubs of a small store; default 20 s, negative for no scrubs. Larger stores
	// pause for longer.
	ScrubInterval time.Duration
	// HungDiskTimeout is how long a write or sync of a file may take. After that the disk counts as hung and the node
	// stops; default 10 s.
	HungDiskTimeout time.Duration

	// Transport gets its Cluster, Shard and Address from this Config.
	Transport transport.Options

	// OnFatal is called once, from any goroutine, with an error after which the process
	// must end. It must return.
	OnFatal func(error)
	Logger  *slog.Logger
}

const (
	defaultHeartbeatTimeout = time.Second
	// MaxIDBytes bounds the names of cluster, shard and member.
	MaxIDBytes = 128
)

func (c Config) withDefaults() Config {
	if c.FS == nil {
		c.FS = vfs.Default
	}
	if c.OpenStable == nil {
		c.OpenStable = openBoltStable
	}
	if c.WallClock == nil {
		c.WallClock = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.OnFatal == nil {
		c.OnFatal = func(error) {}
	}
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, defaultHeartbeatTimeout)
	c.ElectionTimeout = cmp.Or(c.ElectionTimeout, c.HeartbeatTimeout)
	c.LeaderLease = cmp.Or(c.LeaderLease, c.HeartbeatTimeout)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, 10*time.Millisecond)
	c.MaxAppendEntries = cmp.Or(c.MaxAppendEntries, 256)
	c.ScrubInterval = cmp.Or(c.ScrubInterval, defaultScrubInterval)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, 16384)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 512<<20)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, 30*time.Second)
	c.TrailingEntries = cmp.Or(c.TrailingEntries, 1024)
	c.InFlightBytes = cmp.Or(c.InFlightBytes, 64<<20)
	c.CaughtUpEntries = cmp.Or(c.CaughtUpEntries, 256)
	c.ApplyTimeout = cmp.Or(c.ApplyTimeout, 5*time.Second)
	c.DiskReserveBytes = cmp.Or(c.DiskReserveBytes, 256<<20)
	c.BallastBytes = cmp.Or(c.BallastBytes, 16<<20)
	c.DiskCheckInterval = cmp.Or(c.DiskCheckInterval, time.Second)
	c.HungDiskTimeout = cmp.Or(c.HungDiskTimeout, 10*time.Second)
	c.Transport.Cluster, c.Transport.Shard, c.Transport.Address = c.Cluster, c.Shard, c.Address
	c.Transport.HeartbeatTimeout = cmp.Or(c.Transport.HeartbeatTimeout, 2*c.HeartbeatTimeout)
	if c.LeaderLease >= defaultHeartbeatTimeout { // a shorter lease keeps the library's faster heartbeats, to survive pauses
		c.Transport.HeartbeatEvery = c.LeaderLease / 3
	}
	c.Transport.VoteTimeout = cmp.Or(c.Transport.VoteTimeout, c.ElectionTimeout)
	if c.Transport.Logger == nil {
		c.Transport.Logger = c.Logger
	}
	return c
}

// Validate returns an error that names each wrong field and its remedy.
func (c *Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	for _, f := range []struct{ field, value string }{{"Cluster", c.Cluster}, {"Shard", c.Shard}, {"ID", c.ID}} {
		if f.value == "" || len(f.value) > MaxIDBytes {
			bad("%s: %q: give a name of 1 to %d bytes", f.field, f.value, MaxIDBytes)
		}
	}
	if c.Address == "" {
		bad("Address: empty: give the host:port under which the other members reach this node")
	}
	if c.DataDir == "" {
		bad("DataDir: empty: name the directory for this member's data")
	}
	if c.Recover != "" {
		if err := datadir.CheckToken(c.Recover); err != nil {
			bad("Recover: %v", err)
		}
	}
	if c.Join && len(c.Peers) > 0 {
		bad("Join and Peers exclude each other: a joining node learns the members from the shard")
	}
	errs = append(errs, c.checkPeers(), c.checkTimeouts())
	return errors.Join(errs...)
}

func (c *Config) checkPeers() error {
	ids, addresses := map[string]bool{}, map[string]bool{}
	for _, p := range c.Peers {
		if p.ID == "" || p.Address == "" {
			return fmt.Errorf("Peers: %q=%q: give each peer an id and an address", p.ID, p.Address)
		}
		if ids[p.ID] || addresses[p.Address] {
			return fmt.Errorf("Peers: %s=%s: id or address appears twice", p.ID, p.Address)
		}
		ids[p.ID], addresses[p.Address] = true, true
	}
	if len(c.Peers) > 0 && !ids[c.ID] {
		return fmt.Errorf("Peers: do not name this node, %s: add it, or join later", c.ID)
	}
	return nil
}

func (c *Config) checkTimeouts() error {
	d := c.withDefaults()
	switch {
	case d.HeartbeatTimeout < 20*time.Millisecond:
		return fmt.Errorf("HeartbeatTimeout: %s: use 20 ms or more", d.HeartbeatTimeout)
	case d.ElectionTimeout < d.HeartbeatTimeout:
		return fmt.Errorf("ElectionTimeout: %s: must not be below the heartbeat timeout, %s", d.ElectionTimeout, d.HeartbeatTimeout)
	case d.LeaderLease > d.HeartbeatTimeout || d.LeaderLease < 5*time.Millisecond:
		return fmt.Errorf("LeaderLease: %s: use 5 ms to the heartbeat timeout, %s", d.LeaderLease, d.HeartbeatTimeout)
	case d.CommitTimeout < time.Millisecond:
		return fmt.Errorf("CommitTimeout: %s: use 1 ms or more", d.CommitTimeout)
	case d.MaxAppendEntries < 1 || d.MaxAppendEntries > 1024:
		return fmt.Errorf("MaxAppendEntries: %d: use 1 to 1024", d.MaxAppendEntries)
	case d.Transport.SnapshotBytesPerSecond > 0 && d.Transport.SnapshotBytesPerSecond < transport.SnapshotChunkBytesMax:
		return fmt.Errorf("Transport.SnapshotBytesPerSecond: %d: use %d or more, or a negative number for no bound",
			d.Transport.SnapshotBytesPerSecond, transport.SnapshotChunkBytesMax)
	case d.SnapshotInterval < 5*time.Millisecond:
		return fmt.Errorf("SnapshotInterval: %s: use 5 ms or more", d.SnapshotInterval)
	}
	return nil
}

func (c *Config) disk(fatal func(error), vanished func(path string)) *disk.Disk {
	segment := c.WAL.SegmentBytes
	if segment == 0 {
		segment = wal.DefaultSegmentBytes
	}
	return disk.New(disk.Options{
		FS: c.FS, Dir: c.DataDir, HungTimeout: c.HungDiskTimeout, SlowWrite: c.HeartbeatTimeout / 2,
		ReserveBytes: c.DiskReserveBytes, BallastBytes: c.BallastBytes, RoomBytes: segment + max(c.BallastBytes, 0),
		Need: needOf, OnVanished: vanished, OnFatal: fatal, Logger: c.Logger,
	})
}

func (c *Config) raftConfig(notify chan<- bool) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.ID)
	r.HeartbeatTimeout, r.ElectionTimeout = c.HeartbeatTimeout, c.ElectionTimeout
	r.LeaderLeaseTimeout, r.CommitTimeout = c.LeaderLease, c.CommitTimeout
	r.MaxAppendEntries = c.MaxAppendEntries
	// While the leader writes, proposals queue up. It then writes them together.
	r.BatchApplyCh = true
	r.SnapshotThreshold, r.SnapshotInterval, r.TrailingLogs = c.SnapshotEntries, c.SnapshotInterval, c.TrailingEntries
	// A removed member keeps running, so that its data can still be read.
	r.ShutdownOnRemove = false
	// The live store already holds at least the newest snapshot: see
	// statemachine.Machine.CatchUp.
	r.NoSnapshotRestoreOnStart = true
	r.NoLegacyTelemetry = true
	r.NotifyCh = notify
	r.Logger = raftlogger.New(c.Logger)
	return r
}

package replica

import (
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// The only voter of a shard leads at once. It does not wait for another leader's
// heartbeat.
func TestTheOnlyVoterLeadsAtOnce(t *testing.T) {
	r, cfg, _ := single(t, func(c *Config) { c.HeartbeatTimeout, c.LeaderLease = time.Hour, time.Minute })
	awaitOwner(t, r)
	last := fill(t, r, 1, 3)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r = reopen(t, cfg)
	await(t, "it leads again", r.IsLeader)
	if seq := lastSeqOfLeader(t, r); seq != last {
		t.Errorf("last seq %d, expected %d", seq, last)
	}
	r.restartRaft("test")
	await(t, "it leads after a restart of raft", r.IsLeader)
}

// lastSeqOfLeader waits until the replica leads and returns its last sequence number.
func lastSeqOfLeader(t *testing.T, r *Replica) uint64 {
	t.Helper()
	awaitOwner(t, r)
	return lastSeq(t, r)
}

func TestIsOnlyVoter(t *testing.T) {
	voter := func(id raft.ServerID) raft.Server { return raft.Server{ID: id, Suffrage: raft.Voter} }
	learner := func(id raft.ServerID) raft.Server { return raft.Server{ID: id, Suffrage: raft.Nonvoter} }
	for _, c := range []struct {
		servers []raft.Server
		want    bool
	}{
		{nil, false},
		{[]raft.Server{voter("m0")}, true},
		{[]raft.Server{voter("m1")}, false},
		{[]raft.Server{learner("m0")}, false},
		{[]raft.Server{voter("m0"), learner("m1")}, true},
		{[]raft.Server{learner("m0"), voter("m1")}, false},
		{[]raft.Server{voter("m0"), voter("m1")}, false},
		{[]raft.Server{voter("m1"), learner("m2"), voter("m0")}, false},
	} {
		if got := isOnlyVoter(raft.Configuration{Servers: c.servers}, "m0"); got != c.want {
			t.Errorf("%+v: %t", c.servers, got)
		}
	}
}

// appendToLog appends an entry to the log of a stopped member.
func appendToLog(t *testing.T, cfg Config, l raft.Log) {
	t.Helper()
	w, err := wal.Open(vfs.Default, vfs.Default.PathJoin(cfg.DataDir, datadir.WalDir), cfg.WAL)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	last, err := w.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	l.Index = last + 1
	if err := w.StoreLog(&l); err != nil {
		t.Fatal(err)
	}
}

// The log releases the replay's memory when the replay ends, or at once if there is
// nothing to replay.
func TestTheReplayEnds(t *testing.T) {
	r, cfg, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	for _, snapshot := range []bool{false, true} {
		if snapshot {
			if _, err := r.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		r = newReplica(cfg.withDefaults())
		if err := r.openFiles(); err != nil {
			t.Fatal(err)
		}
		r.endReplay = func() { close(ended) }
		if err := r.watchReplay(); err != nil {
			t.Fatal(err)
		}
		select {
		case <-ended:
			if !snapshot {
				t.Error("ended before it began")
			}
		default:
			if snapshot {
				t.Error("nothing to replay, and not ended")
			}
		}
		if err := r.startRaft(); err != nil {
			t.Fatal(err)
		}
		<-ended
		awaitOwner(t, r)
		fill(t, r, map[bool]uint64{false: 2, true: 3}[snapshot], 1)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

// The log keeps entries behind a snapshot for followers that lag. A start spends no memory on them.
func TestAStartCachesOnlyWhatItReplays(t *testing.T) {
	r, cfg, _ := single(t, func(c *Config) { c.TrailingEntries = 100 })
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	if _, err := r.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	end := r.logs.SnapshotEntry().Index
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r = newReplica(cfg.withDefaults())
	if err := r.openFiles(); err != nil {
		t.Fatal(err)
	}
	defer r.closeFiles()
	log := r.closers[slices.IndexFunc(r.closers, func(c io.Closer) bool { _, ok := c.(*wal.WAL); return ok })].(*wal.WAL)
	for misses, index := range []uint64{end, end - 1} {
		if err := log.GetLog(index, new(raft.Log)); err != nil {
			t.Fatal(err)
		}
		if got := metric(t, log.Metrics(), "countinghouse_wal_cache_misses_total"); got != float64(misses) {
			t.Errorf("%v reads from disk after entry %d, want %d", got, index, misses)
		}
	}
}

func TestReplayBytes(t *testing.T) {
	for _, c := range []struct{ memtables, limit, want int64 }{
		{512 << 20, math.MaxInt64, 512 << 20},
		{512 << 20, 1 << 30, 256 << 20},
		{64 << 20, 1 << 30, 64 << 20},
	} {
		if got := replayBytes(c.memtables, c.limit); got != c.want {
			t.Errorf("memtables of %d, a limit of %d: %d, want %d", c.memtables, c.limit, got, c.want)
		}
	}
}

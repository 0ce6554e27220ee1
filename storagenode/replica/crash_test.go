package replica

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

// machine is a file system that can lose power. Its stable store is separate: like
// bbolt's, its writes are atomic, and on disk when they return.
type machine struct {
	*vfs.MemFS
	// clone blocks the methods below while MemFS is cloned. They take MemFS's own lock
	// twice, so otherwise they could deadlock with the clone.
	clone sync.RWMutex

	mu     sync.Mutex
	stable map[string][]byte
}

func newMachine() *machine {
	return &machine{MemFS: vfs.NewCrashableMem(), stable: map[string][]byte{}}
}

// Link implements vfs.FS.
func (m *machine) Link(from, to string) error {
	m.clone.RLock()
	defer m.clone.RUnlock()
	return m.MemFS.Link(from, to)
}

// ReuseForWrite implements vfs.FS.
func (m *machine) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	m.clone.RLock()
	defer m.clone.RUnlock()
	return m.MemFS.ReuseForWrite(from, to, c)
}

// Lock implements vfs.FS.
func (m *machine) Lock(name string) (io.Closer, error) {
	m.clone.RLock()
	defer m.clone.RUnlock()
	return m.MemFS.Lock(name)
}

// crash returns the machine as a power failure would leave it.
func (m *machine) crash(keepPercent int, rng *rand.Rand) *machine {
	m.clone.Lock()
	defer m.clone.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	return &machine{
		MemFS:  m.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: keepPercent, RNG: rng}),
		stable: maps.Clone(m.stable),
	}
}

// openStable is the Config.OpenStable of a machine.
func (m *machine) openStable(vfs.FS, string) (StableStore, error) {
	return stablestore.New(stableOf{m}), nil
}

// stableOf implements raft.StableStore.
type stableOf struct{ m *machine }

func (s stableOf) Set(key, value []byte) error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.stable[string(key)] = append([]byte(nil), value...)
	return nil
}

func (s stableOf) Get(key []byte) ([]byte, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if v, ok := s.m.stable[string(key)]; ok {
		return v, nil
	}
	return nil, raftboltdb.ErrKeyNotFound
}

func (s stableOf) SetUint64([]byte, uint64) error { panic("package stablestore stores one value only") }

func (s stableOf) GetUint64([]byte) (uint64, error) { return 0, raftboltdb.ErrKeyNotFound }

// powerFailures records, before every operation that changes the file system, what a
// power failure would leave, and what was acknowledged.
type powerFailures struct {
	m   *machine
	rng *rand.Rand

	mu     sync.Mutex
	acked  uint64 // last acknowledged sequence number
	left   uint64 // last one that is known to be trimmed
	points []powerFailure
}

type powerFailure struct {
	m     *machine
	acked uint64
	left  uint64
	what  string
}

// keepPercents are the shares of unsynced blocks and names that survive, used in turn.
var keepPercents = []int{0, 50, 0, 100, 25, 75}

func newPowerFailures(seed uint64) *powerFailures {
	return &powerFailures{m: newMachine(), rng: rand.New(rand.NewPCG(seed, 17))}
}

// before records the state that a power failure would leave just before an operation.
func (p *powerFailures) before(op diskfault.Op) error {
	if !op.Kind.Changes() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	keep := keepPercents[len(p.points)%len(keepPercents)]
	what := fmt.Sprintf("%d: before %s %s, %d %% of what is unsynced kept", len(p.points), op.Kind, op.Path, keep)
	p.points = append(p.points, powerFailure{p.m.crash(keep, p.rng), p.acked, p.left, what})
	return nil
}

func (p *powerFailures) ack(seq uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acked = seq
}

// trim trims the first records of instrument A.
func (p *powerFailures) trim(t *testing.T, r *Replica, seq uint64) {
	t.Helper()
	chain := uint32(0)
	for first := uint64(1); first <= seq; first += 10 {
		batch, err := record.TrustBatch(testBatch(t, 1, first, 10))
		if err != nil {
			t.Fatal(err)
		}
		chain = crc32.Update(chain, record.Castagnoli, record.SliceBytes(batch.Records[:min(10, seq-first+1)]))
	}
	v, err := r.Read(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := v.Shard.PlanTrim(record.MustSymbol("A"), seq, chain, "/lake")
	v.Release()
	if err == nil {
		err = r.Trim(t.Context(), []store.StreamTrim{plan})
	}
	if err != nil {
		t.Fatal(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left = seq
}

// configure puts the replica on the machine, with limits so low that a short workload
// reaches them.
func (m *machine) configure(c *Config, fs vfs.FS) {
	c.FS, c.OpenStable, c.DataDir = fs, m.openStable, "data"
	// The only voter calls an election at once. If its heartbeat timeout came first, that call would depose it.
	c.HeartbeatTimeout, c.LeaderLease = time.Minute, 40*time.Millisecond
	c.WAL.SegmentBytes = 32 << 10
	c.Store.MemtableBytesMax = 8 << 10
}

// A shard of one member appends, flushes, takes snapshots, truncates the log, and trims records. At whatever instant the power
// fails, the next start finds an intact directory with every acknowledged record that was not trimmed, and the member continues.
func TestPowerFailureAtEveryOperation(t *testing.T) {
	long.Scenario(t)
	p := newPowerFailures(1)
	r, cfg, _ := single(t, func(c *Config) { p.m.configure(c, diskfault.Wrap(p.m, diskfault.Failing(p.before))) })
	awaitOwner(t, r)
	for epoch := range uint64(3) {
		for i := range uint64(4) {
			p.ack(fill(t, r, epoch<<8+i+1, 3))
		}
		if _, err := r.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.trim(t, r, p.acked-35)
	}
	p.ack(fill(t, r, 1<<16, 2))
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	p.check(t, func(t *testing.T, f powerFailure) {
		cfg := cfg
		f.m.configure(&cfg, f.m)
		again, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer again.Close()
		awaitOwner(t, again)
		if got := lastSeq(t, again); got < f.acked {
			t.Fatalf("last seq %d, %d was acknowledged", got, f.acked)
		}
		f.checkRecords(t, again)
		before := lastSeq(t, again)
		if got := fill(t, again, 1<<20, 1); got != before+10 {
			t.Fatalf("after seq %d comes %d", before, got)
		}
		f.verify(t, again)
	})
}

// A follower accepts entries of a leader that is then deposed, a snapshot that replaces
// them, and later entries. At whatever instant the power fails, it has what it
// acknowledged, or the snapshot that replaced it.
func TestPowerFailureWhileASnapshotIsInstalled(t *testing.T) {
	long.Scenario(t)
	donor, _, _ := single(t, nil)
	awaitOwner(t, donor)
	fill(t, donor, 1, 10)
	if _, err := donor.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := newPowerFailures(2)
	member := func(c *Config, m *machine, fs vfs.FS) {
		m.configure(c, fs)
		c.Peers = []datadir.Peer{{ID: "m0", Address: c.Address}, {ID: "m1", Address: "127.0.0.1:1"}, {ID: "m2", Address: "127.0.0.1:2"}}
		c.HeartbeatTimeout, c.LeaderLease = time.Minute, time.Minute // it stays a follower
		c.TrailingEntries = 1000
	}
	follower, cfg, _ := single(t, func(c *Config) { member(c, p.m, diskfault.Wrap(p.m, diskfault.Failing(p.before))) })
	leader := newFakeLeader(t, follower, 9)
	if resp := leader.appendNoops(1, 1, 2, 20, 1, 0); !resp.Success {
		t.Fatalf("entries: %+v", resp)
	}
	_, source := sourceOf(t, donor, -1, nil)
	for part := range int64(3) {
		if _, err := leader.install(donor, int64(len(source.data))*(part+1)/4, nil); err == nil {
			t.Fatal("a part of a snapshot was taken")
		}
	}
	for range 2 { // the second time because the answer was lost
		meta, err := leader.install(donor, -1, nil)
		if err != nil {
			t.Fatal(err)
		}
		p.ack(100)
		k := meta.Raft.Index
		if resp := leader.appendNoops(k, meta.Raft.Term, k+1, k+5, leader.term, k); !resp.Success {
			t.Fatalf("entries after the snapshot: %+v", resp)
		}
	}
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	p.check(t, func(t *testing.T, f powerFailure) {
		cfg := cfg
		member(&cfg, f.m, f.m)
		again, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer again.Close()
		if got := lastSeq(t, again); got != 0 && got != 100 || got < f.acked {
			t.Fatalf("last seq %d, %d was acknowledged", got, f.acked)
		}
		stageAgain(t, again, donor)
		f.verify(t, again)
	})
}

// stageAgain checks that the files of an interrupted transfer are usable, or found
// damaged and deleted.
func stageAgain(t *testing.T, r, donor *Replica) {
	t.Helper()
	for try := 1; ; try++ {
		_, source := sourceOf(t, donor, -1, nil)
		_, release, err := stageAll(r, source)
		if err == nil {
			release()
			return
		}
		if !errors.Is(err, record.ErrCorrupt) || try == 3 {
			t.Fatalf("attempt %d: %v", try, err)
		}
	}
}

// verify closes the member and checks its data directory.
func (f powerFailure) verify(t *testing.T, r *Replica) {
	t.Helper()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := verify.DataDir(f.m, "data", func(found verify.Finding) {
		if !found.Harmless {
			t.Errorf("%s at %d: %s", found.File, found.Offset, found.What)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

// checkRecords checks that r has all untrimmed records.
func (f powerFailure) checkRecords(t *testing.T, r *Replica) {
	t.Helper()
	v, err := r.Read(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	st, err := v.Shard.Stats(record.MustSymbol("A"))
	if err != nil {
		t.Fatal(err)
	}
	if st.TrimmedSeq < f.left {
		t.Errorf("records up to %d were trimmed, and before the power failed up to %d", st.TrimmedSeq, f.left)
	}
	it, err := v.Shard.Scan(record.MustSymbol("A"), store.ScanOptions{FromSeq: st.TrimmedSeq + 1})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	next := st.TrimmedSeq + 1
	for r := range it.All() {
		if r.Seq != next {
			t.Fatalf("record %d comes instead of %d", r.Seq, next)
		}
		next++
	}
	if it.Err() != nil || next != st.LastSeq+1 {
		t.Errorf("the records end before %d, not after %d: %v", next, st.LastSeq, it.Err())
	}
}

// check calls open for every recorded power failure.
func (p *powerFailures) check(t *testing.T, open func(*testing.T, powerFailure)) {
	t.Helper()
	if len(p.points) < 100 {
		t.Fatalf("%d power failures only", len(p.points))
	}
	t.Run("points", func(t *testing.T) {
		for i := range p.points {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				t.Parallel()
				defer func() {
					if t.Failed() {
						t.Log(p.points[i].what)
					}
					p.points[i].m = nil
				}()
				open(t, p.points[i])
			})
		}
	})
	t.Logf("%d power failures", len(p.points))
}

package replica

import (
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// onBoundedDisk returns the configuration of a shard of one on a disk of the given size.
func onBoundedDisk(bytes int64) (Config, *diskfault.Bounded, chan error) {
	m := newMachine()
	disk := diskfault.NewBounded(m, bytes)
	cfg, fatal := loneMember(m, disk)
	cfg.DiskCheckInterval, cfg.Store.FullDiskRetry = 5*time.Millisecond, 5*time.Millisecond
	return cfg, disk, fatal
}

// fillUp appends until an append is refused, and returns the last acknowledged sequence
// number.
func fillUp(t *testing.T, r *Replica, fatal <-chan error) (acked uint64) {
	t.Helper()
	for range 1000 {
		last, err := tryFill(t, r, 10)
		acked = max(acked, last)
		if err == nil {
			continue
		}
		neverFatal(t, fatal)
		if !errors.Is(err, rpcerr.ErrDiskFull) && !errors.Is(err, rpcerr.ErrUnavailable) && !errors.Is(err, rpcerr.ErrNotLeader) {
			t.Fatal(err)
		}
		return acked
	}
	t.Fatal("the disk is not full")
	return 0
}

// readable returns the last sequence number that a stale read shows.
func readable(t *testing.T, r *Replica) uint64 {
	t.Helper()
	v, err := r.Read(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	seq, err := v.Shard.LastSeq(record.MustSymbol("A"))
	if err != nil {
		return 0
	}
	return seq
}

func neverFatal(t *testing.T, fatal <-chan error) {
	t.Helper()
	select {
	case err := <-fatal:
		t.Errorf("the node ended: %v", err)
	default:
	}
}

// A node on a completely full disk refuses appends, but reads and starts, and it
// continues by itself once there is room. It loses nothing acknowledged, with or without
// a reserve or a ballast.
func TestADiskWithoutAByteLeft(t *testing.T) {
	long.Scenario(t)
	for name, change := range map[string]func(*Config){
		"plain":               func(*Config) {},
		"reserve":             func(c *Config) { c.DiskReserveBytes = 128 << 10 },
		"ballast":             func(c *Config) { c.BallastBytes = 96 << 10 },
		"reserve and ballast": func(c *Config) { c.DiskReserveBytes, c.BallastBytes = 128<<10, 96<<10 },
		"large memtables":     func(c *Config) { c.Store.MemtableBytesMax = 8 << 20 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg, disk, fatal := onBoundedDisk(1 << 20)
			change(&cfg)
			r := reopen(t, cfg)
			awaitOwner(t, r)
			var acked uint64
			// A snapshot may make room right after the refusal. Without a reserve, only the next write notices that it is gone.
			await(t, "the status says that the disk is full", func() bool {
				acked = max(acked, fillUp(t, r, fatal))
				disk.SetFree(0)
				return r.Status().DiskFull
			})
			if got := readable(t, r); got < acked {
				t.Errorf("%d can be read, %d was acknowledged", got, acked)
			}
			if _, err := r.Snapshot(t.Context()); err != nil && !errors.Is(err, rpcerr.ErrUnavailable) {
				t.Errorf("a snapshot: %v", err)
			}
			disk.SetFree(0)
			if err := r.Close(); err != nil {
				t.Fatalf("close on a full disk: %v", err)
			}
			disk.SetFree(0)
			r = reopen(t, cfg)
			await(t, "what was acknowledged can be read after a start", func() bool { return readable(t, r) >= acked })
			neverFatal(t, fatal)
			disk.SetFree(2 << 20)
			await(t, "appends are taken again", func() bool {
				last, err := tryFill(t, r, 30)
				acked = max(acked, last)
				return err == nil
			})
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			neverFatal(t, fatal)
			t.Logf("%d records; %d writes did not fit", acked, disk.Refused())
			checkAcked(t, cfg.FS.Unwrap().(*machine).crash(0, nil), acked)
		})
	}
}

// A running node notices that its full disk has room again. It needs no restart.
func TestAFullDiskThatGetsRoomNeedsNoRestart(t *testing.T) {
	long.Scenario(t)
	cfg, disk, fatal := onBoundedDisk(1 << 20)
	r := reopen(t, cfg)
	awaitOwner(t, r)
	var acked uint64
	for range 4 {
		acked = max(acked, fillUp(t, r, fatal))
		disk.SetFree(0)
		if got := readable(t, r); got < acked {
			t.Fatalf("%d can be read, %d was acknowledged", got, acked)
		}
		disk.SetFree(512 << 10)
		await(t, "the disk has room", func() bool { return !r.Status().DiskFull })
	}
	await(t, "appends are taken", func() bool {
		last, err := tryFill(t, r, 3)
		acked = max(acked, last)
		return err == nil
	})
	neverFatal(t, fatal)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	checkAcked(t, cfg.FS.Unwrap().(*machine).crash(0, nil), acked)
}

// An entry that a full disk has dropped can still be read, and does not count as held.
func TestADroppedEntryDoesNotVouchForASnapshot(t *testing.T) {
	r, _, _ := single(t, idleFollower)
	dropped := make(chan error, 1)
	logs := raftlog.New(fullLog{raft.NewInmemStore()}, r.disk, func(err error) { dropped <- err })
	defer logs.Close()
	if err := logs.StoreLog(&raft.Log{Index: 1, Term: 1}); err != nil {
		t.Fatal(err)
	}
	<-dropped
	if _, err := (peers{&Replica{logs: logs, ctx: t.Context()}}).HasSnapshot(1, 1); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("got %v", err)
	}
}

type fullLog struct{ raft.LogStore }

func (fullLog) StoreLogs([]*raft.Log) error { return unix.ENOSPC }

// noRoomForSnapshots refuses the directories of as many snapshots as refusals says.
type noRoomForSnapshots struct {
	vfs.FS
	refusals atomic.Int64
}

func (fs *noRoomForSnapshots) MkdirAll(dir string, mode os.FileMode) error {
	if strings.Contains(dir, datadir.SnapshotsDir+"/") && fs.refusals.Add(-1) >= 0 {
		return syscall.ENOSPC
	}
	return fs.FS.MkdirAll(dir, mode)
}

// Only a snapshot frees the space of trimmed records, and a trim asks for it once.
func TestAFailedSnapshotIsTriedAgain(t *testing.T) {
	m := newMachine()
	fs := &noRoomForSnapshots{FS: m}
	cfg, fatal := loneMember(m, fs)
	cfg.SnapshotInterval, cfg.SnapshotEntries, cfg.SnapshotBytes = 5*time.Millisecond, 1<<20, 1<<30
	r := reopen(t, cfg)
	defer r.Close()
	awaitOwner(t, r)
	fs.refusals.Store(2)
	r.wantSnapshot()
	await(t, "a snapshot after two refusals", func() bool { return r.Status().SnapshotIndex > 0 && fs.refusals.Load() < 0 })
	neverFatal(t, fatal)
}

// noisyBatch returns a batch of 100 records that take room in a table too, and the chain after it.
func noisyBatch(t *testing.T, first uint64, chain uint32) ([]byte, uint32) {
	t.Helper()
	rng := rand.New(rand.NewPCG(first, 0))
	rs := make([]record.Record, 100)
	for i := range rs {
		r := &rs[i]
		r.Version, r.Type, r.Seq, r.GlobalSeq = record.Version, record.TypeDeposit, first+uint64(i), first+uint64(i)
		r.Instrument, r.Time = record.MustSymbol("A"), rng.Int64()
		r.CashMove().Account = rng.Uint64()
	}
	b, err := record.AppendBatch(nil, 1, rs)
	if err != nil {
		t.Fatal(err)
	}
	return b, crc32.Update(chain, record.Castagnoli, record.SliceBytes(rs))
}

// A trim frees space only with the next snapshot, which flushes the memtables first. So they must fit on a full disk,
// even if their limit is far above the reserve.
func TestATrimFreesAFullDisk(t *testing.T) {
	cfg, disk, fatal := onBoundedDisk(4 << 20)
	cfg.DiskReserveBytes, cfg.Store.MemtableBytesMax, cfg.Store.MemtableTotalBytesMax = 192<<10, 64<<20, 256<<20
	cfg.SnapshotInterval, cfg.SnapshotEntries, cfg.SnapshotBytes = 20*time.Millisecond, 1<<20, 1<<30
	r := reopen(t, cfg)
	awaitOwner(t, r)
	sym := record.MustSymbol("A")
	if _, err := r.OpenStream(t.Context(), sym, 1); err != nil {
		t.Fatal(err)
	}
	var last uint64
	var chain uint32
	for ; !r.disk.Full(); r.disk.Check() {
		batch, next := noisyBatch(t, last+1, chain)
		if _, err := r.ProposeBatch(t.Context(), batch).Wait(); errors.Is(err, rpcerr.ErrDiskFull) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		// This disk would fill within milliseconds, so give the flushes time.
		await(t, "the memtables fit on the disk", func() bool {
			return metric(t, r.machine.Shard(), "countinghouse_store_memtable_bytes") <= float64(disk.Free())
		})
		if last, chain = last+100, next; last == 5000 { // a snapshot holds the oldest table
			if _, err := r.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Logf("full after %d records, with %d bytes free", last, disk.Free())
	v, err := r.Read(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := v.Shard.PlanTrim(sym, last, chain, "/lake")
	v.Release()
	if err == nil {
		err = r.Trim(t.Context(), []store.StreamTrim{plan})
	}
	if err != nil {
		t.Fatal(err)
	}
	await(t, "the trim frees the disk", func() bool { return disk.Free() > 3<<20 && r.CheckWritable() == nil })
	neverFatal(t, fatal)
}

package snapshots

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

const idleStreams = 5

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// idleLeader returns a Store, and a function that opens idleStreams streams with a higher epoch and takes a snapshot.
func idleLeader(t *testing.T) (*Store, func() (id string)) {
	fs := vfs.NewMem()
	s := openTest(t, fs, time.Now)
	shard, err := store.Open(fs, "store", store.Options{})
	must(t, err)
	t.Cleanup(func() { shard.Close() })
	var symbols []record.Symbol
	for i := range idleStreams {
		symbols = append(symbols, record.MustSymbol(fmt.Sprint("S", i)))
	}
	index := uint64(1)
	must(t, shard.SetOwned(index, symbols))
	return s, func() string {
		for _, sym := range symbols {
			index++
			_, err := shard.OpenStream(index, sym, index)
			must(t, err)
		}
		return take(t, s, shard, index)
	}
}

// install transfers a snapshot, adopts it, and links it to the directory "restored". It returns its new id.
func install(from, to *Store, id string) (string, error) {
	token, release, _, err := transfer(from, to, id)
	if err != nil {
		return "", err
	}
	defer release()
	sink, err := to.Create(1, 99, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		return "", err
	}
	_, err = sink.Write(token)
	return sink.ID(), errors.Join(err, sink.Close(), to.Link(sink.ID(), "restored"))
}

func syncsStream(op diskfault.Op) bool {
	return (op.Kind == diskfault.Sync || op.Kind == diskfault.SyncDir) && strings.Contains(op.Path, "instruments/")
}

// A member with thousands of streams must not wait for their syncs one by one. Nor may it
// go on while a sync is running.
func TestAnInstallSyncsAllStreamsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, next := idleLeader(t)
		var waiting atomic.Int32
		var proceed atomic.Pointer[chan struct{}] // closed to end the syncs that are waiting
		to := openTest(t, diskfault.Wrap(vfs.NewMem(), diskfault.Failing(func(op diskfault.Op) error {
			if c := proceed.Load(); c != nil && syncsStream(op) {
				waiting.Add(1)
				<-*c
			}
			return nil
		})), time.Now)
		_, release, _, err := transfer(from, to, next())
		must(t, err)
		release()
		proceed.Store(new(make(chan struct{})))
		id, done := next(), make(chan error, 1)
		go func() {
			_, err := install(from, to, id)
			done <- err
		}()
		var rounds []int32
		for synctest.Wait(); waiting.Load() > 0; synctest.Wait() {
			rounds = append(rounds, waiting.Swap(0))
			close(*proceed.Swap(new(make(chan struct{}))))
		}
		must(t, <-done)
		// The removal of the earlier manifests, the new manifests, their names, and their names in the restored store.
		if got, want := fmt.Sprint(rounds), fmt.Sprint([]int{idleStreams, idleStreams, idleStreams, idleStreams}); got != want {
			t.Errorf("syncs that ran together: %s, want %s", got, want)
		}
	})
}

// An installed snapshot and its store survive a power failure, and the store's writes do not reach the files that they share.
func TestAnInstalledSnapshotIsDurableAndStaysUnchanged(t *testing.T) {
	from, next := idleLeader(t)
	fs := vfs.NewCrashableMem()
	to := openTest(t, fs, time.Now)
	id, err := install(from, to, next())
	must(t, errors.Join(err, durable.SyncDir(fs, "/")))
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	_, err = sharddir.VerifyDir(crashed, to.path(id, dataDir))
	must(t, err)
	shard, err := store.Open(fs, "restored", store.Options{})
	must(t, err)
	_, err = shard.OpenStream(100, record.MustSymbol("S0"), 100)
	must(t, errors.Join(err, shard.Flush(), shard.Close()))
	for _, name := range []string{"SHARD", "instruments/S0/MANIFEST"} {
		want, err := durable.ReadFile(crashed, "restored/"+name, 1<<20)
		must(t, err)
		if got, err := durable.ReadFile(fs, to.path(id, dataDir, name), 1<<20); err != nil || string(got) != string(want) {
			t.Errorf("%s of the snapshot differs from the one that was restored, %v", name, err)
		}
	}
}

// If the sync of a received file fails, the transfer fails, and the next one does not count the file as durable.
func TestAFailedSyncFailsTheTransfer(t *testing.T) {
	from, next := idleLeader(t)
	mem := vfs.NewCrashableMem()
	var failed atomic.Bool
	to := openTest(t, diskfault.Wrap(mem, diskfault.Failing(func(op diskfault.Op) error {
		if op.Kind == diskfault.Sync && syncsStream(op) && !failed.Swap(true) {
			return syscall.EIO
		}
		return nil
	})), time.Now)
	id := next()
	if _, _, _, err := transfer(from, to, id); !errors.Is(err, syscall.EIO) {
		t.Fatalf("got %v", err)
	}
	id, err := install(from, to, id)
	must(t, errors.Join(err, durable.SyncDir(mem, "/")))
	_, err = sharddir.VerifyDir(mem.CrashClone(vfs.CrashCloneCfg{}), to.path(id, dataDir))
	must(t, err)
}

// An attempt may end after it has removed a manifest. The next one finds nothing to remove there, but must still make
// the removal durable.
func TestRemovalsOfAnInterruptedAttemptAreSynced(t *testing.T) {
	from, next := idleLeader(t)
	mem := vfs.NewCrashableMem()
	to := openTest(t, mem, time.Now)
	_, release, _, err := transfer(from, to, next())
	must(t, err)
	release()
	manifest := to.staging.file("instruments/S0/MANIFEST")
	must(t, errors.Join(durable.SyncDir(mem, "/"), durable.SyncDir(mem, "snapshots"), mem.Remove(manifest)))
	h, err := from.header(next())
	must(t, err)
	_, _, err = to.staging.hold(h)
	must(t, err)
	if _, err := mem.CrashClone(vfs.CrashCloneCfg{}).Stat(manifest); err == nil {
		t.Error("the earlier manifest is back")
	}
}

// Status and readiness call Damage and Pinned, so these must answer while an old snapshot is deleted.
func TestDeletingASnapshotBlocksNobody(t *testing.T) {
	var s *Store
	deleted := 0
	fs := diskfault.Wrap(vfs.NewMem(), diskfault.Failing(func(op diskfault.Op) error {
		if op.Kind != diskfault.RemoveAll {
			return nil
		}
		deleted++
		if !s.mu.TryLock() {
			t.Errorf("Damage and Pinned wait for %s", op)
			return nil
		}
		s.mu.Unlock()
		return nil
	}))
	s = openTest(t, fs, time.Now)
	shard := tabled(t, fs)
	take(t, s, shard, 99)
	take(t, s, shard, 99)
	if deleted != 1 {
		t.Errorf("%d snapshots were deleted, want 1", deleted)
	}
}

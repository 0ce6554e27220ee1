package storagenode_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/move"
)

func (m *member) flip(file string, bit int64) {
	m.t.Helper()
	if err := diskfault.FlipBit(filepath.Join(m.dir, file), bit); err != nil {
		m.t.Fatal(err)
	}
}

func (m *member) asides() (names []string) {
	paths, _ := filepath.Glob(filepath.Join(m.dir, "aside-*"))
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}

func spoilHeader(b []byte) { b[30] ^= 1 }

// onlyTheLeaderHas leaves the records 11 to 15 of A in the leader's files alone, and stops all members. One lags, and the
// other is in doubt.
func onlyTheLeaderHas(t *testing.T) (c *cluster, leader, doubter *member) {
	t.Helper()
	c, leader, doubter, lagging := selfHealing(t)
	lagging.stop()
	write(t, leader, "A", 2, 5, 1)
	leader.stop()
	doubter.image()(true)
	doubter.spoilLog(eraseTheEnd)
	return c, leader, doubter
}

func (c *cluster) restartAll() {
	c.t.Helper()
	for _, m := range c.members {
		m.restart()
	}
}

func TestALeaderWithABadBitInCurrentKeepsTheOnlyCopy(t *testing.T) {
	t.Parallel()
	c, leader, _ := onlyTheLeaderHas(t)
	leader.flip(datadir.CurrentFile, 9)
	c.restartAll()
	c.awaitSound()
	c.same("A", 15)
}

func TestAMemberThatCannotOpenIsNotTakenForEmpty(t *testing.T) {
	t.Parallel()
	c, leader, doubter := onlyTheLeaderHas(t)
	leader.spoilLog(spoilHeader)
	c.restartAll()
	c.awaitLogged(fmt.Sprintf("member %s does not vote while %s cannot open its files", doubter.id, leader.id))
	leader.stop()
	leader.spoilLog(spoilHeader) // puts it right
	leader.restart()
	c.awaitSound()
	c.same("A", 15)
}

func TestAnEmptiedMemberIsNoWitness(t *testing.T) {
	t.Parallel()
	c, leader, doubter := onlyTheLeaderHas(t)
	if err := os.RemoveAll(leader.dir); err != nil {
		t.Fatal(err)
	}
	c.restartAll()
	c.awaitLogged(fmt.Sprintf("member %s does not vote while %s has lost its log", doubter.id, leader.id))
	if st := doubter.ownStatus(); st.LeaderId != "" {
		t.Errorf("%v", st)
	}
}

// spoilStore makes the member's store unreadable, and leaves its log intact. Only a reseed mends that: with a single store,
// the member would name it again if the others were holding an election.
func (m *member) spoilStore() {
	m.t.Helper()
	m.stop()
	m.flip(datadir.CurrentFile, 9)
	if err := os.Mkdir(filepath.Join(m.dir, datadir.NextStore("store-000100")), 0o700); err != nil {
		m.t.Fatal(err)
	}
}

func TestFilesThatTheLeaderIsSeenToHaveAreDeleted(t *testing.T) {
	t.Parallel()
	c, _, victim, _ := selfHealing(t)
	victim.spoilStore()
	victim.restart()
	c.awaitSound()
	c.same("A", 10)
	if len(victim.asides()) > 0 || !strings.Contains(victim.ownStatus().Repaired, "reseeded") {
		t.Errorf("%v, %v", victim.asides(), victim.ownStatus())
	}
}

// fullDisk says that no byte is free, but takes all writes.
type fullDisk struct {
	vfs.FS
	hasGrown atomic.Bool
}

func (d *fullDisk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	if d.hasGrown.Load() {
		return d.FS.GetDiskUsage(path)
	}
	return vfs.DiskUsage{TotalBytes: 1 << 30, UsedBytes: 1 << 30}, nil
}

func TestAReseedWithoutRoomDeletesNothingUnproven(t *testing.T) {
	t.Parallel()
	c, _, victim, _ := selfHealing(t)
	victim.stop()
	victim.spoilLog(spoilHeader)
	disk := &fullDisk{FS: vfs.Default}
	victim.config.FS = disk
	victim.restart()
	c.awaitLogged("no room for a second copy")
	if _, err := os.Stat(filepath.Join(victim.dir, datadir.WalDir)); err != nil || len(victim.asides()) > 0 {
		t.Errorf("%v, %v", err, victim.asides())
	}
	disk.hasGrown.Store(true)
	c.awaitSound()
	c.same("A", 10)
	if got := fmt.Sprint(victim.asides()); got != "[aside-differs-1]" {
		t.Errorf("set aside: %s", got)
	}
}

// A disk that fails from some change on leaves what a killed process would.
func TestAReseedGoesOnAfterACrashAtEachStep(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	c, _, victim, _ := selfHealing(t)
	victim.stop()
	victim.spoilLog(spoilHeader)
	spoiled, err := os.ReadFile(filepath.Join(victim.dir, "wal", "0000000000000001.wal"))
	if err != nil {
		t.Fatal(err)
	}
	victim.restart()
	<-victim.fatal // it has decided, and the next start moves the files
	victim.stop()
	decided := filepath.Join(t.TempDir(), "decided")
	if err := os.CopyFS(decided, os.DirFS(victim.dir)); err != nil {
		t.Fatal(err)
	}
	for at, isMoving := int64(1), true; isMoving; at++ {
		if err := errors.Join(os.RemoveAll(victim.dir), os.CopyFS(victim.dir, os.DirFS(decided))); err != nil {
			t.Fatal(err)
		}
		var changes atomic.Int64
		victim.config.FS = diskfault.Wrap(vfs.Default, diskfault.Failing(func(op diskfault.Op) error {
			if op.Kind.Changes() && op.Kind != diskfault.Sync && op.Kind != diskfault.SyncDir && changes.Add(1) >= at {
				return syscall.EIO
			}
			return nil
		}))
		_ = victim.start(nil) // it fails, or waits as a stand-in
		victim.stop()
		d, _ := datadir.ReadDoubt(vfs.Default, victim.dir)
		isMoving, victim.config.FS = d.Aside != "", nil
		victim.restart()
		c.awaitSound()
		c.same("A", 10)
		victim.stop()
		kept, err := os.ReadFile(filepath.Join(victim.dir, "aside-differs-1", "wal", "0000000000000001.wal"))
		if string(kept) != string(spoiled) || len(victim.asides()) != 1 || at == 1 && !isMoving {
			t.Fatalf("crash at change %d: %v, %v", at, err, victim.asides())
		}
	}
}

func TestAMoveOutlivesDamageAtBothEnds(t *testing.T) {
	long.Scenario(t)
	w := newTwoShards(t, 3)
	w.s1.heals, w.s2.heals = true, true
	w.deliver("s1", 50, "A")
	reseed := func(c *cluster) {
		victim := w.leaderOf(c)
		victim.spoilStore()
		victim.restart()
		c.awaitSound()
	}
	request := move.Request{From: "s1", To: "s2", Streams: []string{"A"}}
	eventually(t, "the move begins", func() bool { return w.step(request).Phase == move.Copying })
	for range 3 { // copied, frozen, taken over
		w.turn()
		reseed(w.s1)
		reseed(w.s2)
	}
	w.finish(request)
	for _, m := range w.s2.members {
		eventually(t, m.id+" has the stream", func() bool {
			view, err := m.running.Load().replica.Read(t.Context(), true)
			w.must(err)
			defer view.Release()
			last, _ := view.Shard.LastSeq(record.MustSymbol("A"))
			return last == 50
		})
	}
}

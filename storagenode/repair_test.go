package storagenode_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
	offline "github.com/countinghouse/countinghouse/storagenode/verify"
)

const tableOfA = "store-*/instruments/A/*.sst"

// withFiles starts three members that each have tables, a snapshot and a log. It returns the last seq of A.
func withFiles(t *testing.T, scrubInterval time.Duration, quiet bool) (*cluster, uint64) {
	t.Helper()
	c := newCluster(t, 3, func(cfg *replica.Config) {
		cfg.ScrubInterval, cfg.DiskCheckInterval = scrubInterval, 100*time.Millisecond
		for i := 0; quiet && i < 64; i++ {
			cfg.Instruments = append(cfg.Instruments, record.MustSymbol(fmt.Sprint("Q", i)))
		}
	})
	c.heals = true
	if quiet {
		eventually(t, "the shard takes part in a journal", func() bool {
			return c.leader().running.Load().replica.Commit(t.Context(), statemachine.ReserveEntry(), 0) == nil
		})
	}
	write(t, c.leader(), "B", 1, 3, 3)
	last := write(t, c.leader(), "A", 1, 1000, 100)
	c.same("A", last)
	c.awaitSound()
	for _, m := range c.members {
		if _, err := m.running.Load().replica.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return c, last
}

// spoil changes the first file that matches, in place. used is its length without the zeros at the end.
func (m *member) spoil(pattern string, change func(f *os.File, used int64) error) {
	m.t.Helper()
	names, _ := filepath.Glob(filepath.Join(m.dir, pattern))
	if len(names) == 0 {
		m.t.Fatalf("%s has no %s", m.id, pattern)
	}
	b, _ := os.ReadFile(names[0])
	f, err := os.OpenFile(names[0], os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(change(f, int64(len(bytes.TrimRight(b, "\x00")))), f.Close())
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func flipAt(f *os.File, at int64) error {
	var b [1]byte
	_, err := f.ReadAt(b[:], at)
	if b[0] ^= 1; err == nil {
		_, err = f.WriteAt(b[:], at)
	}
	return err
}

// awaitScrubbed waits for a whole pass that begins after the call.
func (m *member) awaitScrubbed() {
	m.t.Helper()
	for range 2 {
		before := m.ownStatus().ScrubbedUnixNanos
		m.cluster.healUntil(m.id+" ends a scrub", func() bool {
			now := m.ownStatus().ScrubbedUnixNanos
			return now != before && now != 0
		})
	}
}

// stopAndVerify fails the test unless all files of the member are intact.
func (m *member) stopAndVerify() {
	m.t.Helper()
	m.stop()
	if _, err := offline.DataDir(vfs.Default, m.dir, func(f offline.Finding) {
		if !f.Harmless {
			m.t.Errorf("%s: %s", f.File, f.What)
		}
	}); err != nil {
		m.t.Error(err)
	}
}

func TestDamageOfEveryFileHeals(t *testing.T) {
	long.Scenario(t)
	files := []string{
		tableOfA, "store-*/instruments/A/MANIFEST", "store-*/SHARD", "store-*/QUIET",
		"snapshots/*/META", "snapshots/*/data/SNAPSHOT", "snapshots/*/data/SHARD", "snapshots/*/data/QUIET",
		"wal/0*.wal", "stable.db", "IDENTITY", "CURRENT",
	}
	places := []string{"magic", "version", "inside", "end", "sector", "cut", "empty"}
	for i := range sweep.OneIn(t, 29).Below(2 * len(places) * len(files)) {
		state, place, file := []string{"running", "stopped"}[i%2], places[i/2%len(places)], files[i/2/len(places)]
		t.Run(strings.NewReplacer("*", "", "/", "_").Replace(file)+","+place+","+state, func(t *testing.T) {
			t.Parallel()
			var seed [32]byte
			copy(seed[:], fmt.Sprint(i, os.Getenv("SWEEP_SEED")))
			random := rand.New(rand.NewChaCha8(seed))
			c, _ := withFiles(t, 200*time.Millisecond, strings.HasSuffix(file, "QUIET"))
			c.same("A", write(t, c.leader(), "A", 2, 20, 5))
			victim := c.leader()
			if random.IntN(2) == 0 {
				victim = c.followers()[0]
			}
			if state == "stopped" {
				victim.stop()
			}
			victim.spoil(file, func(f *os.File, used int64) error { return damageAt(f, place, used, random.Int64N(used)) })
			if state == "stopped" {
				victim.restart()
			}
			victim.awaitScrubbed()
			c.awaitSound()
			last := write(t, c.leader(), "A", 3, 10, 5)
			if c.same("A", last); last != 1030 {
				t.Errorf("A ends at %d, but 1030 records were acknowledged", last)
			}
			c.same("B", 3)
			victim.stopAndVerify()
		})
	}
}

func damageAt(f *os.File, place string, used, somewhere int64) error {
	var header int64
	if strings.HasSuffix(f.Name(), ".sst") {
		header = used - 256 // the footer
	} else if strings.HasSuffix(f.Name(), sharddir.ListingName) {
		header = int64(len("countinghouse snapshot ")) - 8
	}
	switch place {
	case "sector":
		_, err := f.WriteAt(make([]byte, min(512, used-somewhere&^511)), somewhere&^511)
		return err
	case "cut":
		return f.Truncate(somewhere)
	case "empty":
		return f.Truncate(0)
	}
	return flipAt(f, map[string]int64{"magic": header, "version": min(header+8, used-1), "inside": somewhere, "end": used - 1}[place])
}

// After the restart no entry is applied, so Raft takes no snapshot, and the members must write their own again.
func TestMembersThatAreAllDamagedRepairEachOther(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	c, last := withFiles(t, -1, false)
	for i, m := range c.members {
		m.stop()
		m.spoil(tableOfA, func(f *os.File, used int64) error { return flipAt(f, used*int64(1+2*i)/10) })
	}
	for _, m := range c.members {
		m.restart()
	}
	c.awaitSound()
	c.same("A", last)
	c.awaitSound()
	for _, m := range c.members {
		if st := m.ownStatus(); st.Repaired == "" {
			t.Errorf("%s shows no repair", m.id)
		}
		m.stopAndVerify()
	}
}

func TestDamageInASnapshotThatIsSentIsRepaired(t *testing.T) {
	t.Parallel()
	c, last := withFiles(t, -1, false)
	for i, m := range c.members {
		m.spoil(tableOfA, func(f *os.File, used int64) error { return flipAt(f, used*int64(1+2*i)/10) })
	}
	m := c.join("new")
	eventually(t, "a learner", func() bool {
		_, err := c.leader().admin().AddLearner(testContext(t), &storagepb.AddLearnerRequest{Id: m.id, Address: m.address})
		return err == nil
	})
	eventually(t, "the learner has a snapshot", func() bool { return m.ownStatus().SnapshotIndex > 0 })
	c.same("A", last)
}

func TestDamageThatNoCopyMendsEndsInAReseed(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	c, _, victim, _ := selfHealing(t)
	view, err := victim.running.Load().replica.Read(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	it, err := view.Shard.Scan(record.MustSymbol("A"), store.ScanOptions{})
	if err != nil || !it.Next() {
		t.Fatal(err)
	}
	it.Records()[0].Body[0]++ // as bad memory would
	it.Close()
	view.Shard.Verify(t.Context(), func(sharddir.Finding) {}, nil)
	view.Release()
	c.awaitLogged("the member was reseeded")
	c.same("A", 10)
}

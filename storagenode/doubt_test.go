package storagenode_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// selfHealing starts three members that have the records 1 to 10 of A, and returns them with the leader first.
func selfHealing(t *testing.T) (c *cluster, leader, second, third *member) {
	t.Helper()
	c = newCluster(t, 3, func(cfg *replica.Config) { cfg.DiskCheckInterval = 50 * time.Millisecond })
	c.heals = true
	c.same("A", write(t, c.leader(), "A", 1, 10, 1))
	c.awaitSound()
	leader = c.leader()
	var others []*member
	for _, m := range c.members {
		if m != leader {
			others = append(others, m)
		}
	}
	return c, leader, others[0], others[1]
}

// healUntil reopens the members that ask for it, as a node does, until the condition holds.
func (c *cluster) healUntil(what string, condition func() bool) {
	c.t.Helper()
	eventually(c.t, what, func() bool {
		for _, m := range c.members {
			select {
			case err := <-m.fatal:
				if !errors.Is(err, replica.ErrReopen) {
					c.t.Fatal(err)
				}
				m.stop()
				m.restart()
			default:
			}
		}
		return condition()
	})
}

func (c *cluster) awaitSound() {
	c.t.Helper()
	for _, m := range c.members {
		c.healUntil(m.id+" is ready", func() bool { return !m.isRunning() || m.running.Load().replica.Ready() })
	}
}

func (c *cluster) awaitLogged(text string) {
	c.t.Helper()
	c.healUntil(text, func() bool { return strings.Contains(c.logs.String(), text) })
}

func (m *member) ownStatus() *storagepb.StatusResponse { return m.running.Load().replica.Status() }

// image copies the files of an idle member. putBack stops the member and restores the copy: as a disk, or file by file.
func (m *member) image() (putBack func(asDisk bool)) {
	dir := filepath.Join(m.t.TempDir(), "image")
	eventually(m.t, "a copy", func() bool { return errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(m.dir))) == nil })
	return func(asDisk bool) {
		m.stop()
		err := errors.Join(os.RemoveAll(m.dir), os.Rename(dir, m.dir))
		if asDisk {
			err = errors.Join(err, os.RemoveAll(filepath.Join(m.dir, "BIRTH")))
		}
		if err != nil {
			m.t.Fatal(err)
		}
	}
}

// spoilLog changes the first segment of a member's log. It passes the bytes up to the end of the marker.
func (m *member) spoilLog(change func(used []byte)) {
	path := filepath.Join(m.dir, "wal", "0000000000000001.wal")
	b, err := os.ReadFile(path)
	if err == nil {
		change(bytes.TrimRight(b, "\x00"))
		err = os.WriteFile(path, b, 0o644)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// batchesIn returns the batches in the log of a data directory.
func batchesIn(t *testing.T, dir string) (all [][]byte) {
	t.Helper()
	_, err := wal.Salvage(vfs.Default, filepath.Join(dir, "wal"), func(l *raft.Log) {
		if l.Type == raft.LogCommand && len(l.Data) > 64 {
			all = append(all, bytes.Clone(l.Data))
		}
	})
	if err != nil || len(all) < 10 {
		t.Fatalf("%d batches, %v", len(all), err)
	}
	return all
}

func flipInLastEntry(b []byte) { b[len(b)-60] ^= 1 }
func eraseTheEnd(b []byte)     { clear(b[len(b)-500:]) }

func TestADamagedLastWriteLosesNothing(t *testing.T) {
	long.Scenario(t)
	for name, spoil := range map[string]func([]byte){"bit": flipInLastEntry, "block": eraseTheEnd} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, leader, victim, lagging := selfHealing(t)
			lagging.stop()
			last := write(t, leader, "A", 2, 5, 1)
			leader.stop()
			victim.image()(true)
			victim.spoilLog(spoil)
			victim.restart()
			lagging.restart()
			c.awaitLogged("cutting off the end of the log")
			c.awaitLogged(fmt.Sprintf("member %s does not vote until %s answers", victim.id, leader.id))
			if st := victim.ownStatus(); st.Doubt == "" || st.LeaderId != "" {
				t.Errorf("%v", st)
			}
			victim.stop()
			if victim.restart(); victim.ownStatus().Doubt == "" {
				t.Error("a restart has ended the doubt")
			}
			leader.restart()
			c.awaitSound()
			c.same("A", last)
		})
	}
}

func TestAMemberInDoubtElectsOneThatHasItsLastWrite(t *testing.T) {
	t.Parallel()
	c, dead, victim, other := selfHealing(t)
	dead.stop()
	last := write(t, c.leader(), "A", 2, 5, 1)
	other.stop()
	victim.image()(true)
	victim.spoilLog(flipInLastEntry)
	victim.restart()
	other.restart()
	c.awaitSound()
	c.same("A", last)
}

func TestTheBestLogWinsWhenAllAreInDoubt(t *testing.T) {
	t.Parallel()
	c, _, best, _ := selfHealing(t)
	for _, m := range c.members {
		m.image()(true)
		if m == best {
			m.spoilLog(func(b []byte) { b[len(b)-1] ^= 1 })
		} else {
			m.spoilLog(eraseTheEnd)
		}
	}
	for _, m := range c.members {
		m.restart()
	}
	c.awaitSound()
	c.same("A", 10)
}

func TestLogsThatAreAllDamagedRepairEachOther(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	c, leader, _, _ := selfHealing(t)
	c.same("A", write(t, leader, "A", 2, 1, 1))
	for i, m := range c.members {
		m.stop()
		m.spoilLog(func(b []byte) { b[bytes.Index(b, batchesIn(t, m.dir)[1+3*i])] ^= 1 })
	}
	for _, m := range c.members {
		m.restart()
	}
	c.awaitSound()
	c.same("A", 11)
	if strings.Contains(c.logs.String(), "set aside") {
		t.Error("a member was reseeded")
	}
}

func TestAMemberKeepsDamagedFilesUntilTheOthersHaveALeader(t *testing.T) {
	t.Parallel()
	c, leader, victim, _ := selfHealing(t)
	victim.stop()
	leader.stop()
	victim.spoilLog(spoilHeader)
	victim.restart()
	c.awaitLogged("the repair waits")
	_, err := scan(t, victim, &storagepb.ScanRequest{Instrument: "A", Stale: true})
	if st := victim.ownStatus(); st.State != "stopped" || st.DiskFreeBytes == 0 || st.Damage == "" || strings.Contains(st.Damage, "replace") || err == nil || !strings.Contains(err.Error(), "being repaired") {
		t.Errorf("%v; scan: %v", st, err)
	}
	if _, err := os.Stat(filepath.Join(victim.dir, "wal")); err != nil {
		t.Error(err)
	}
	leader.restart()
	c.awaitSound()
	c.same("A", 10)
	// Nobody knows where that log ends, so it stays.
	if aside := fmt.Sprint(victim.asides()); aside != "[aside-differs-1]" || !strings.Contains(victim.ownStatus().Repaired, "reseeded") {
		t.Errorf("%v, %v", aside, victim.ownStatus())
	}
}

func TestMissingFilesComeBack(t *testing.T) {
	long.Scenario(t)
	for _, patterns := range [][]string{{"IDENTITY"}, {"store-*/instruments/*A*/*.sst", "store-*/instruments/*B*/*.sst"}} {
		t.Run(filepath.Base(patterns[0]), func(t *testing.T) {
			t.Parallel()
			c, leader, _, _ := selfHealing(t)
			c.same("B", write(t, leader, "B", 1, 10, 5))
			for _, m := range c.members {
				m.stop()
			}
			for i, pattern := range patterns {
				if found, _ := filepath.Glob(filepath.Join(c.members[i].dir, pattern)); len(found) != 1 || os.Remove(found[0]) != nil {
					t.Fatalf("%s: %v", pattern, found)
				}
			}
			for _, m := range c.members {
				m.restart()
			}
			c.awaitSound()
			c.same("A", 10)
			c.same("B", 10)
		})
	}
}

func TestAnOldCopyOfADirectoryElectsNobody(t *testing.T) {
	t.Parallel()
	c, leader, victim, lagging := selfHealing(t)
	if _, err := os.Stat(filepath.Join(victim.dir, "BIRTH")); err != nil {
		t.Skip("this file system does not say when a file was created")
	}
	putBack := victim.image()
	lagging.stop()
	last := write(t, leader, "A", 2, 5, 1)
	leader.stop()
	putBack(false)
	victim.restart()
	lagging.restart()
	c.awaitLogged("answers, because its directory is a copy")
	leader.restart()
	c.awaitSound()
	c.same("A", last)
}

func TestEntriesThatAnOldDiskForgotAreSetAside(t *testing.T) {
	long.Scenario(t)
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed=", killed), func(t *testing.T) {
			t.Parallel()
			c, witness, victim, lagging := selfHealing(t)
			putBack := victim.image()
			lagging.stop()
			write(t, witness, "B", 2, 5, 1)
			write(t, c.leader(), "B", 3, 1, 1)
			term := witness.ownStatus().Term
			if killed {
				witness.image()(true)
			}
			witness.stop()
			had := batchesIn(t, witness.dir)
			putBack(true)
			victim.restart()
			lagging.restart()
			for c.leader().ownStatus().Term <= term { // a busy machine has had elections since the copy
				m := c.leader()
				m.stop()
				m.restart()
			}
			last := write(t, c.leader(), "A", 4, 20, 1)
			witness.restart()
			c.awaitLogged("they may hold acknowledged records")
			c.awaitSound()
			c.same("A", last)
			if kept := batchesIn(t, filepath.Join(witness.dir, "aside-differs-1")); !slices.EqualFunc(kept, had, bytes.Equal) {
				t.Errorf("%d of %d batches were kept", len(kept), len(had))
			}
		})
	}
}

func TestASnapshotThatLacksRecordsDoesNotDeleteThem(t *testing.T) {
	t.Parallel()
	c, witness, victim, lagging := selfHealing(t)
	putBack := victim.image()
	lagging.stop()
	write(t, witness, "B", 2, 5, 1)
	c.same("B", 5)
	witness.stop()
	putBack(true)
	victim.restart()
	lagging.restart()
	c.same("A", write(t, c.leader(), "A", 3, 100, 1))
	for _, m := range []*member{victim, lagging} {
		if _, err := m.running.Load().replica.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	witness.restart()
	c.awaitLogged("they may hold acknowledged records")
	c.same("A", 110)
	kept, err := store.Open(vfs.Default, filepath.Join(witness.dir, "aside-differs-1"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer kept.Close()
	if last, err := kept.LastSeq(record.MustSymbol("B")); last != 5 {
		t.Errorf("%d records were kept: %v", last, err)
	}
}

// The logs agree, so only the chains show the difference.
func TestAMemberWithOtherRecordsIsReseeded(t *testing.T) {
	long.Scenario(t)
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("leads=", leads), func(t *testing.T) {
			t.Parallel()
			c, leader, odd, _ := selfHealing(t)
			if leads {
				odd = leader
			}
			view, err := odd.running.Load().replica.Read(t.Context(), true)
			if err != nil {
				t.Fatal(err)
			}
			b, err := record.ParseBatch(batch(t, "B", 1, 1, 1))
			_, openErr := view.Shard.OpenStream(view.AppliedIndex-1, record.MustSymbol("B"), 1)
			_, appendErr := view.Shard.Append(view.AppliedIndex, b)
			view.Release()
			if err := errors.Join(err, openErr, appendErr); err != nil {
				t.Fatal(err)
			}
			_, _ = leader.ingest().OpenStream(testContext(t), &storagepb.OpenStreamRequest{Instrument: "C", Epoch: 1}) // it may have left already
			c.awaitLogged("they may hold acknowledged records")
			c.awaitSound()
			c.same("A", 10)
			c.same("B", 0)
			if aside, _ := filepath.Glob(filepath.Join(c.dir, "*", "aside*")); len(aside) != 1 || filepath.Dir(aside[0]) != odd.dir {
				t.Errorf("set aside: %v", aside)
			}
		})
	}
}

package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/verify"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// newestSegment returns the last segment of the log that holds entries.
func newestSegment(t *testing.T, dir string) string {
	t.Helper()
	ignore := func(wal.Finding) {}
	before, err := wal.Verify(vfs.Default, filepath.Join(dir, datadir.WalDir), ignore)
	if err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(dir, datadir.WalDir, "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		if err := os.Rename(name, name+".away"); err != nil {
			t.Fatal(err)
		}
		after, err := wal.Verify(vfs.Default, filepath.Join(dir, datadir.WalDir), ignore)
		if err := os.Rename(name+".away", name); err != nil {
			t.Fatal(err)
		}
		if err != nil || after.LastIndex < before.LastIndex {
			return name
		}
		if err := os.Remove(name); err != nil { // a prepared segment that is not in use
			t.Fatal(err)
		}
	}
	t.Fatalf("%v hold no entries", names)
	return ""
}

// damageOf returns the damage that verify.DataDir finds.
func damageOf(t *testing.T, dir string) string {
	t.Helper()
	var damage []string
	sum, err := verify.DataDir(vfs.Default, dir, func(f verify.Finding) {
		if !f.Harmless {
			damage = append(damage, f.File+": "+f.What)
		}
	})
	if err != nil || sum.Damaged != len(damage) {
		t.Fatalf("verify: %d damaged of %v, %v", sum.Damaged, damage, err)
	}
	return strings.Join(damage, "\n")
}

// A member whose log has lost its end does not start. It could vote for a candidate that
// lacks acknowledged entries, and would skip those that replace them.
func TestALogThatLostItsEndIsRefused(t *testing.T) {
	all := func(t *testing.T, dir string) error { return os.RemoveAll(filepath.Join(dir, datadir.WalDir)) }
	for name, lose := range map[string]func(*testing.T, string) error{
		"all": all,
		"newest segment": func(t *testing.T, dir string) error {
			return os.Remove(newestSegment(t, dir))
		},
		"last frame damaged": func(t *testing.T, dir string) error {
			path := newestSegment(t, dir)
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			b[len(bytes.TrimRight(b, "\x00"))-49] ^= 1 // before the marker
			return os.WriteFile(path, b, 0o644)
		},
	} {
		for _, snapshot := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s snapshot=%t", name, snapshot), func(t *testing.T) {
				r, cfg, _ := single(t, func(c *Config) { c.WAL.SegmentBytes = 8192 })
				awaitOwner(t, r)
				fill(t, r, 1, 5)
				if _, err := r.Snapshot(t.Context()); snapshot && err != nil {
					t.Fatal(err)
				}
				fill(t, r, 2, 5)
				applied := r.machine.Shard().HighestIndex()
				if err := r.Close(); err != nil {
					t.Fatal(err)
				}
				if damage := damageOf(t, cfg.DataDir); damage != "" {
					t.Fatalf("before: %s", damage)
				}
				if err := lose(t, cfg.DataDir); err != nil {
					t.Fatal(err)
				}
				want := fmt.Sprintf("effect of entry %d", applied)
				if damage := damageOf(t, cfg.DataDir); !strings.Contains(damage, want) || !strings.Contains(damage, "replace the member") {
					t.Errorf("verify says %q", damage)
				}
				for range 2 { // the second time, the first start may have cut off a torn write
					_, err := Open(cfg)
					if !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "replace the member") {
						t.Fatalf("open: %v", err)
					}
				}
			})
		}
	}
}

// A member that has lost its snapshots does not start: its log begins after entries that
// only the snapshots covered.
func TestLostSnapshotsAreRefused(t *testing.T) {
	r, cfg, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	if _, err := r.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.Close(), os.RemoveAll(filepath.Join(cfg.DataDir, datadir.SnapshotsDir))); err != nil {
		t.Fatal(err)
	}
	if damage := damageOf(t, cfg.DataDir); !strings.Contains(damage, "newest snapshot is at 0") {
		t.Errorf("verify says %q", damage)
	}
	if _, err := Open(cfg); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), "newest snapshot is at 0") {
		t.Errorf("open: %v", err)
	}
}

// A member died before its first flush and then lost its log. Its vote shows that it is
// not a new member.
func TestAnEmptyLogWithAVoteIsRefused(t *testing.T) {
	r, cfg, _ := single(t, func(c *Config) {
		c.Peers = append(c.Peers, datadir.Peer{ID: "m1", Address: "127.0.0.1:1"}, datadir.Peer{ID: "m2", Address: "127.0.0.1:2"})
	})
	err := errors.Join(r.stable.SetUint64([]byte("CurrentTerm"), 7),
		r.stable.SetUint64([]byte("LastVoteTerm"), 7), r.stable.Set([]byte("LastVoteCand"), []byte("m1")))
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(cfg.DataDir, datadir.WalDir)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(cfg); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), "voted in term") {
		t.Fatalf("open: %v", err)
	}
}

// After a snapshot from a leader, the log is empty and the store is at the snapshot. That
// is no loss.
func TestAnEmptyLogBehindASnapshotIsWhole(t *testing.T) {
	follower, donor, cfg, _ := followerAndDonor(t)
	if _, err := newFakeLeader(t, follower, 9).install(donor, -1, nil); err != nil {
		t.Fatal(err)
	}
	if err := follower.Close(); err != nil {
		t.Fatal(err)
	}
	if damage := damageOf(t, cfg.DataDir); damage != "" {
		t.Error(damage)
	}
	again := reopen(t, cfg)
	if last, err := again.logs.LastIndex(); err != nil || last != 0 || lastSeq(t, again) != 100 {
		t.Errorf("the log ends at %d, the records at %d, %v", last, lastSeq(t, again), err)
	}
	again.Close()
}

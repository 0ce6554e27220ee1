package store

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

func mustPersist(t *testing.T, c *Snapshot, dir string) {
	t.Helper()
	defer c.Release()
	if _, err := c.Persist(dir); err != nil {
		t.Fatal(err)
	}
}

// Most streams of an old shard belong to expired contracts. A snapshot writes no file for
// them, and still survives a power failure and later flushes.
func TestASnapshotLinksUnchangedManifests(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var written, dirSyncs atomic.Int32
	s := opened(t, diskfault.Wrap(mem, diskfault.Failing(func(op diskfault.Op) error {
		switch {
		case !strings.HasPrefix(op.Path, "snap/instruments/"):
		case op.Kind == diskfault.Create:
			written.Add(1)
		case op.Kind == diskfault.SyncDir:
			dirSyncs.Add(1)
		}
		return nil
	})), "shard", smallOptions(t))
	mustAppend(t, s, 3, 1, 10)
	mustPersist(t, s.Snapshot(), "snap")
	if written.Load() != 0 || dirSyncs.Load() != 1 {
		t.Errorf("%d files written and %d directory syncs for one stream, want 0 and 1", written.Load(), dirSyncs.Load())
	}
	mustAppend(t, s, 4, 11, 10)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)
	crashed := mem.CrashClone(vfs.CrashCloneCfg{})
	if _, err := sharddir.VerifyDir(crashed, "snap"); err != nil {
		t.Fatal(err)
	}
	restored := mustOpen(t, crashed, "snap", smallOptions(t))
	defer mustClose(t, restored)
	model{sym: {epoch: 5, lastSeq: 10}}.compare(t, restored, "snapshot")
}

// If the live manifest is not the cut's, the snapshot gets its own and leaves the live one alone.
func TestASnapshotDoesNotLinkAnotherManifest(t *testing.T) {
	const live = "shard/instruments/IF2501/MANIFEST"
	for name, change := range map[string]func(*Shard) error{
		"missing": func(s *Shard) error { return s.fs.Remove(live) },
		"damaged": func(s *Shard) error { return durable.WriteFile(s.fs, live, []byte("damaged")) },
		"later, with the same size and CRC": func(s *Shard) error {
			if _, err := s.OpenStream(4, sym, 6); err != nil {
				return err
			}
			return s.Flush()
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := opened(t, fs, "shard", smallOptions(t))
			defer mustClose(t, s)
			mustAppend(t, s, 3, 1, 10)
			if err := s.Flush(); err != nil {
				t.Fatal(err)
			}
			c := s.Snapshot()
			if err := change(s); err != nil {
				t.Fatal(err)
			}
			before, _ := durable.ReadFile(fs, live, 1<<20)
			mustPersist(t, c, "snap")
			if after, _ := durable.ReadFile(fs, live, 1<<20); string(after) != string(before) {
				t.Error("the live manifest has changed")
			}
			restored := mustOpen(t, fs, "snap", smallOptions(t))
			defer mustClose(t, restored)
			model{sym: {epoch: 5, lastSeq: 10}}.compare(t, restored, "snapshot")
		})
	}
}

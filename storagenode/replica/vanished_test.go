package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/disk"
)

func checkOften(c *Config) { c.DiskCheckInterval, c.WAL.SegmentBytes = time.Millisecond, 8192 }

// loseFile applies lose to the first file in dir that matches the pattern, and waits for the member to stop.
func loseFile(t *testing.T, dir, pattern string, lose func(string) error, fatal chan error) error {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(paths) == 0 {
		t.Fatalf("no %s", pattern)
	}
	if err := lose(paths[0]); err != nil {
		t.Fatal(err)
	}
	await(t, "the member stops", func() bool { return len(fatal) > 0 })
	return <-fatal
}

func TestAMemberWhoseFilesVanishStops(t *testing.T) {
	move := func(path string) error { return os.Rename(path, path+".away") }
	replace := func(path string) error {
		b, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path+".copy", b, 0o600), os.Rename(path+".copy", path))
	}
	for pattern, lose := range map[string]func(string) error{
		".": move, "wal": move, "wal/*.wal": replace, "stable.db": replace, "IDENTITY": os.Remove, "CURRENT": os.Remove,
		"store-*/instruments/A/*.sst": os.Remove, "snapshots/*/META": os.Remove,
	} {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			r, cfg, fatal := single(t, checkOften)
			awaitOwner(t, r)
			last := fill(t, r, 1, 1)
			if _, err := r.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
			r.disk.CheckFiles()
			neverFatal(t, fatal)
			loseFile(t, cfg.DataDir, pattern, lose, fatal)
			if _, err := r.ProposeBatch(t.Context(), testBatch(t, 1, last+1, 1)).Wait(); err == nil {
				t.Error("it acknowledges a batch")
			}
		})
	}
}

// The next start may not see that the log is shorter than it was.
func TestAMemberWhoseLogVanishedAbstainsAfterItsRestart(t *testing.T) {
	r, cfg, fatal := single(t, func(c *Config) { idleFollower(c); checkOften(c) })
	newFakeLeader(t, r, 2).appendNoops(1, 1, 2, 5, 2, 0)
	err := loseFile(t, cfg.DataDir, "wal/*.wal", os.Remove, fatal)
	if !strings.Contains(err.Error(), ".wal was deleted, moved or replaced") {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "ABSTAIN")); err != nil {
		t.Error(err)
	}
}

// Neither the member's own removals nor those of files that it does not need are a loss.
func TestHarmlessRemovalsStopNoMember(t *testing.T) {
	r, cfg, fatal := single(t, checkOften)
	awaitOwner(t, r)
	for i, name := range []string{"BALLAST", "notes", "wal/.nfs0001", "wal/copy.tar", "store-000001/.SHARD.swp"} {
		path := filepath.Join(cfg.DataDir, name)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		fill(t, r, uint64(i+1), 3)
		r.disk.CheckFiles()
		if _, err := r.Snapshot(t.Context()); errors.Join(err, os.Remove(path)) != nil {
			t.Fatalf("%s: %v", name, err)
		}
		r.disk.CheckFiles()
	}
	neverFatal(t, fatal)
}

func TestEveryFileOfADataDirectoryIsNeeded(t *testing.T) {
	err := fs.WalkDir(os.DirFS(goldenDir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && path != "." && !strings.HasSuffix(path, "/LOCK") && needOf(path, entry.IsDir()) == disk.Unneeded {
			t.Errorf("the loss of %s would go unnoticed", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

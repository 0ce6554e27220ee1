package replica

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// spoilAt flips a bit in each occurrence of text in a file.
func spoilAt(t *testing.T, path, text string) {
	t.Helper()
	b, readErr := os.ReadFile(path)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	for at := bytes.Index(b, []byte(text)); at >= 0 && err == nil; at = bytes.Index(b, []byte(text)) {
		b[at] ^= 1
		_, err = f.WriteAt(b[at:at+1], int64(at))
	}
	if err := errors.Join(readErr, err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

const firstSegment = "wal/0000000000000001.wal"

func TestARunningMemberRepairsItsLogAndSmallFilesAlone(t *testing.T) {
	for file, text := range map[string]string{firstSegment: "127.0.0.1", "stable.db": "CHSTABLE", "IDENTITY": "cluster", "CURRENT": "store"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			r, cfg, _ := single(t, nil)
			awaitOwner(t, r)
			fill(t, r, 1, 5)
			spoilAt(t, filepath.Join(cfg.DataDir, file), text)
			if err := r.scrubLog(func(int) error { return nil }); err != nil {
				t.Fatal(err)
			}
			await(t, "the repair", func() bool { return strings.Contains(r.Status().Repaired, file) && r.Ready() })
			last := fill(t, r, 2, 5)
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			if damage := damageOf(t, cfg.DataDir); damage != "" || lastSeq(t, reopen(t, cfg)) != last {
				t.Errorf("records are lost, or damage is left: %s", damage)
			}
		})
	}
}

func TestTheOnlyMemberIsNotReseeded(t *testing.T) {
	r, cfg, _ := single(t, nil)
	awaitOwner(t, r)
	if r.reseed(record.ErrCorrupt) {
		t.Error("it gives up its files")
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	spoilAt(t, filepath.Join(cfg.DataDir, firstSegment), "CHWALSEG")
	if _, err := OpenOrRepair(cfg); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), "no other member has a copy") {
		t.Errorf("open: %v", err)
	}
}

func TestAVoteIsStoredAfterItsFileWasEmptied(t *testing.T) {
	r, cfg, _ := single(t, idleFollower)
	if err := os.Truncate(filepath.Join(cfg.DataDir, "stable.db"), 0); err != nil {
		t.Fatal(err)
	}
	wantVote(t, r, 2, 1, true)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if term, err := reopen(t, cfg).stable.Uint64(lastVoteTermKey); term != 2 {
		t.Errorf("it has voted in term %d: %v", term, err)
	}
}

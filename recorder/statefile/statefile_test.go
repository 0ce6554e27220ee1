package statefile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Any state file is either read, or rejected with an error that names it. One that is read can be written and read again.
func FuzzStateFile(f *testing.F) {
	dir := f.TempDir()
	known := State{Format: stateFormat, Cluster: "c", GlobalSeq: 7, Hash: "ab", Incarnation: 3, path: filepath.Join(dir, "seed")}
	if err := known.Store(); err != nil {
		f.Fatal(err)
	}
	seed, err := os.ReadFile(known.path)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add([]byte(`{"format":2,"cluster":"c"}`))
	f.Add([]byte(`{`))
	f.Fuzz(func(t *testing.T, b []byte) {
		outbox := filepath.Join(dir, "outbox")
		if err := os.WriteFile(Path(outbox), b, 0o644); err != nil {
			t.Fatal(err)
		}
		s, err := Load(outbox, "c")
		if err != nil {
			if !strings.Contains(err.Error(), Path(outbox)) {
				t.Fatalf("the error does not name the file: %v", err)
			}
			return
		}
		if err := s.Store(); err != nil {
			t.Fatal(err)
		}
		again, err := Load(outbox, "c")
		if err != nil || again.GlobalSeq != s.GlobalSeq || again.Hash != s.Hash || again.Incarnation != s.Incarnation {
			t.Fatalf("written and read again: %v, %+v, %+v", err, again, s)
		}
	})
}

// A flipped bit in the state file is detected or has no effect. That matters, because the file decides whether a start
// asks the shards.
func TestEveryFlipOfTheStateFileIsNoticed(t *testing.T) {
	outbox := filepath.Join(t.TempDir(), "outbox")
	known := State{
		Format: stateFormat, Cluster: "c", GlobalSeq: 7, Hash: strings.Repeat("ab", 32), Incarnation: 3, NeedsShards: true, Dropped: 5,
		Time: time.Now().In(time.FixedZone("", 3600)), path: Path(outbox),
	}
	if err := known.Store(); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(known.path)
	if err != nil {
		t.Fatal(err)
	}
	want, err := Load(outbox, "c")
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for i := range 8 * len(good) {
		b := slices.Clone(good)
		b[i/8] ^= 1 << (i % 8)
		if err := os.WriteFile(known.path, b, 0o644); err != nil {
			t.Fatal(err)
		}
		got, err := Load(outbox, "c")
		switch {
		case err != nil && !strings.Contains(err.Error(), known.path):
			t.Errorf("bit %d: the error does not name the file: %v", i, err)
		case err != nil:
			refused++
		case got.CRC32C != want.CRC32C || got.GlobalSeq != want.GlobalSeq || got.NeedsShards != want.NeedsShards:
			t.Errorf("bit %d: %+v, want %+v", i, got, want)
		}
	}
	t.Logf("%d of %d flipped bits refused", refused, 8*len(good))
}

// v0.5 drops the field when it reads the file, and computes the checksum from the others.
func TestDurableLeavesTheChecksumAlone(t *testing.T) {
	known := State{Format: stateFormat, Cluster: "c", GlobalSeq: 7}
	without, _ := known.checksum()
	known.Durable = true
	if with, err := known.checksum(); err != nil || with != without {
		t.Errorf("%s with it, %s without: %v", with, without, err)
	}
}

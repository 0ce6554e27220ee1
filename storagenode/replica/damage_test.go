package replica

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/countinghouse/countinghouse/record"
)

// damageTables flips a bit in the middle of every table below dir. A snapshot shares its
// files with the live store.
func damageTables(t *testing.T, dir string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "instruments", "*", "*.sst"))
	if err != nil || len(names) == 0 {
		t.Fatalf("tables in %s: %v, %v", dir, names, err)
	}
	for _, name := range names {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, 200); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 1
		if _, err := f.WriteAt(b, 200); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
}

// A sender finds a damaged table in its snapshot, reports it, and does not read the
// snapshot again. Otherwise every receiver would refuse the snapshot, again and again.
func TestADamagedSnapshotIsNotSentAgain(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 5)
	if _, err := r.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	await(t, "the node is ready", r.Ready)
	newest, err := r.snapshots.Newest()
	if err != nil {
		t.Fatal(err)
	}
	damageTables(t, filepath.Join(snapshotsDir(r), newest.Raft.ID, "data"))
	for _, c := range []struct {
		what string
		some bool // some bytes come before the error
	}{{"first", true}, {"second", false}} {
		n, err := readSnapshot(r, newest.Raft.ID)
		if !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), ".sst") || (n > 0) != c.some {
			t.Errorf("%s read: %d bytes, %v", c.what, n, err)
		}
	}
	if r.Status().Damage == "" || r.Ready() {
		t.Errorf("status %q, ready %t", r.Status().Damage, r.Ready())
	}
	if n := testutil.CollectAndCount(r, "countinghouse_raft_damaged"); n != 1 {
		t.Errorf("%d metrics of the damage", n)
	}
	// The next snapshot does not count as damaged. If the store is damaged too, reads
	// will find it.
	fill(t, r, 2, 1)
	if _, err := r.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := r.snapshots.Damage(); err != nil {
		t.Errorf("of a snapshot that is gone: %v", err)
	}
}

// readSnapshot reads a snapshot like a leader that sends it.
func readSnapshot(r *Replica, id string) (int64, error) {
	_, data, err := r.snapshots.Open(id)
	if err != nil {
		return 0, err
	}
	defer data.Close()
	return io.Copy(io.Discard, data)
}

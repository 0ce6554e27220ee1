package replica

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

var rewrite = flag.Bool("rewrite", false, "write the golden data directories anew")

// goldenBatches is the number of batches of ten records in a golden directory: in tables,
// in the newest snapshot, and only in the log.
const goldenBatches = 60

const goldenDir = "testdata/datadir-v1"

// goldenConfig configures a member that needs no other.
func goldenConfig(dir string) Config {
	c := Config{
		Cluster: "golden", Shard: "s1", ID: "m0", Address: "127.0.0.1:1", DataDir: dir,
		Peers: []datadir.Peer{{ID: "m0", Address: "127.0.0.1:1"}}, Instruments: []record.Symbol{record.MustSymbol("A")},
		HeartbeatTimeout: 50 * time.Millisecond, LeaderLease: 50 * time.Millisecond,
		SnapshotInterval: time.Hour, TrailingEntries: 4, DiskReserveBytes: -1, BallastBytes: -1,
	}
	c.WAL.SegmentBytes = 16 << 10
	c.Store.MemtableBytesMax, c.Store.TableBytesMax = 8<<10, 32<<10
	return c
}

func writeGolden(t *testing.T) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(goldenDir), os.MkdirAll(filepath.Dir(goldenDir), 0o755)); err != nil {
		t.Fatal(err)
	}
	r := reopen(t, goldenConfig(goldenDir))
	awaitOwner(t, r)
	for epoch := range uint64(3) {
		fill(t, r, epoch+1, goldenBatches/3)
		if epoch < 2 {
			if _, err := r.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

// stored returns all records of A.
func stored(t *testing.T, r *Replica) ([]record.Record, error) {
	t.Helper()
	v, err := r.Read(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Release()
	it, err := v.Shard.Scan(record.MustSymbol("A"), store.ScanOptions{})
	if err != nil {
		return nil, err
	}
	defer it.Close()
	var rs []record.Record
	for it.Next() {
		rs = append(rs, it.Records()...)
	}
	return rs, it.Err()
}

// wantGolden returns the records that a golden directory holds.
func wantGolden(t *testing.T) []record.Record {
	t.Helper()
	var rs []record.Record
	for k := range uint64(goldenBatches) {
		b, err := record.ParseBatch(testBatch(t, 1, 10*k+1, 10))
		if err != nil {
			t.Fatal(err)
		}
		rs = append(rs, b.Records...)
	}
	return rs
}

// A data directory that an earlier build of this version has written can be read
// completely and written to.
func TestGoldenDataDirectory(t *testing.T) {
	if *rewrite {
		writeGolden(t)
	}
	dir := filepath.Join(t.TempDir(), "m0")
	if err := os.CopyFS(dir, os.DirFS(goldenDir)); err != nil {
		t.Fatal(err)
	}
	if damage := damageOf(t, dir); damage != "" {
		t.Fatal(damage)
	}
	for round := range uint64(2) {
		r := reopen(t, goldenConfig(dir))
		awaitOwner(t, r)
		got, err := stored(t, r)
		want := wantGolden(t)
		if err != nil || len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
			t.Fatalf("%d records, want %d, %v", len(got), len(want), err)
		}
		if last := fill(t, r, 9+round, 5); last != uint64(len(got))+50 {
			t.Fatalf("last seq %d", last)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if damage := damageOf(t, dir); damage != "" {
		t.Fatal(damage)
	}
}

// outcome counts the effects of flipped bits.
type outcome struct {
	mu                           sync.Mutex
	named, harmless, torn, stops int
}

func (o *outcome) count(n *int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	*n++
}

// If a bit flips anywhere in a data directory, verify names the damage or nothing that is
// read changes. A member that starts on it, verified or not, serves the original records
// or an error. The only exception is the last write of the log: damage there looks like a
// torn write.
func TestEveryFlipIsNamedOrHarmless(t *testing.T) {
	long.Scenario(t)
	const seed, flips = 20250102, 160
	want := wantGolden(t)
	var o outcome
	rng := rand.New(rand.NewPCG(seed, 0))
	files := filesOf(t, goldenDir)
	t.Run("flips", func(t *testing.T) {
		for n := range flips {
			f := pick(rng, files, n%2 == 0)
			at, mask := rng.Int64N(f.size), byte(1)<<rng.IntN(8)
			t.Run(fmt.Sprintf("%d", n), func(t *testing.T) {
				t.Parallel()
				flip(t, f.name, at, mask, want, &o)
			})
		}
	})
	t.Logf("seed %d: %d flipped bits: %d named, %d harmless, %d in the log's last write; %d starts refused",
		seed, flips, o.named, o.harmless, o.torn, o.stops)
	if o.named < flips/4 || o.torn > flips/10 {
		t.Errorf("%+v", &o)
	}
}

type goldenFile struct {
	name string
	size int64
}

func filesOf(t *testing.T, dir string) (files []goldenFile) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Size() > 0 {
			files = append(files, goldenFile{name, info.Size()})
		}
		return err
	})
	if err != nil || len(files) < 5 {
		t.Fatalf("%v, %v", files, err)
	}
	return files
}

// pick returns a random file. Files are weighted by size, unless alike is set.
func pick(rng *rand.Rand, files []goldenFile, alike bool) goldenFile {
	if alike {
		return files[rng.IntN(len(files))]
	}
	total := int64(0)
	for _, f := range files {
		total += f.size
	}
	at := rng.Int64N(total)
	for _, f := range files {
		if at -= f.size; at < 0 {
			return f
		}
	}
	return files[0]
}

func flip(t *testing.T, name string, at int64, mask byte, want []record.Record, o *outcome) {
	t.Helper()
	where := fmt.Sprintf("%s, byte %d, mask %#02x", name, at, mask)
	dir := filepath.Join(t.TempDir(), "m0")
	if err := os.CopyFS(dir, os.DirFS(goldenDir)); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, filepath.FromSlash(name))
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[at] ^= mask
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
	damage, torn := checked(t, dir)
	got, err := started(t, goldenConfig(dir))
	switch {
	case damage != "":
		o.count(&o.named)
		if err != nil {
			o.count(&o.stops)
			return
		}
	case err != nil:
		t.Fatalf("%s: the check finds nothing, a start ends with: %v", where, err)
	case torn && len(got) < len(want):
		o.count(&o.torn)
		want = want[:len(got)]
	default:
		o.count(&o.harmless)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s: %d of %d records are served, without an error; the check says %q", where, len(got), len(want), damage)
	}
}

// checked returns the damage that verify finds, and whether verify takes something for a
// torn write.
func checked(t *testing.T, dir string) (damage string, torn bool) {
	t.Helper()
	var named bytes.Buffer
	_, err := verify.DataDir(vfs.Default, dir, func(f verify.Finding) {
		if f.Harmless {
			torn = torn || strings.Contains(f.What, "unfinished write")
			return
		}
		fmt.Fprintf(&named, "%s at %d: %s\n", f.File, f.Offset, f.What)
	})
	if err != nil {
		fmt.Fprintln(&named, err)
	}
	return named.String(), torn
}

// started opens a member and returns the records that it serves once it leads.
func started(t *testing.T, cfg Config) ([]record.Record, error) {
	t.Helper()
	fatal := make(chan error, 1)
	cfg.OnFatal = func(err error) {
		select {
		case fatal <- err:
		default:
		}
	}
	r, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	for {
		select {
		case err := <-fatal:
			return nil, err
		case <-time.After(time.Millisecond):
		}
		v, err := r.Read(t.Context(), false)
		if err != nil {
			continue
		}
		owned := len(v.Shard.Owned())
		v.Release()
		if owned > 0 {
			return stored(t, r)
		}
	}
}

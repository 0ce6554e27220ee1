package store

import (
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

func smallShard(t testing.TB, fs vfs.FS) {
	t.Helper()
	s := opened(t, fs, "shard", smallOptions(t))
	for i := range uint64(2) {
		mustAppend(t, s, 3+i, 1+3*i, 3)
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, s)
}

// If any byte of any file is flipped, Verify names the file. A reader gets the original
// records or an error that names the file, never a changed record.
func TestEveryFlippedByteIsNoticed(t *testing.T) {
	fs := vfs.NewMem()
	smallShard(t, fs)
	for _, path := range []string{
		"shard/SHARD", "shard/instruments/IF2501/MANIFEST",
		"shard/instruments/IF2501/" + sharddir.TableName(1, 3), "shard/instruments/IF2501/" + sharddir.TableName(4, 6),
	} {
		good, err := durable.ReadFile(fs, path, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		for i := range good {
			bad := slices.Clone(good)
			bad[i] ^= byte(1 + i%255)
			if err := durable.WriteFile(fs, path, bad); err != nil {
				t.Fatal(err)
			}
			named := false
			if _, err := sharddir.Verify(fs, "shard", func(f sharddir.Finding) { named = named || f.File == path }); err != nil || !named {
				t.Fatalf("%s, byte %d: Verify: %v, named %t", path, i, err, named)
			}
			checkFlipped(t, fs, path, i)
		}
		if err := durable.WriteFile(fs, path, good); err != nil {
			t.Fatal(err)
		}
	}
	if sum, err := sharddir.Verify(fs, "shard", func(f sharddir.Finding) { t.Errorf("%+v", f) }); err != nil || sum != (sharddir.Summary{Files: 4, Records: 6, Bytes: 6 * record.Size, Index: 4}) {
		t.Errorf("summary %+v, %v", sum, err)
	}
}

func checkFlipped(t *testing.T, fs vfs.FS, path string, i int) {
	t.Helper()
	note := func(err error) {
		t.Helper()
		if !errors.Is(err, record.ErrCorrupt) && !errors.Is(err, record.ErrVersion) || !strings.Contains(err.Error(), path) {
			t.Fatalf("%s, byte %d: %v", path, i, err)
		}
	}
	s, err := Open(fs, "shard", smallOptions(t))
	if err != nil {
		note(err)
		return
	}
	defer mustClose(t, s)
	it, err := s.Scan(sym, ScanOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	seq := uint64(0)
	for r := range it.All() {
		if seq++; *r != makeRecord(sym, seq) {
			t.Fatalf("%s, byte %d: a changed record was served", path, i)
		}
	}
	if it.Err() != nil {
		note(it.Err())
	} else if seq != 6 {
		t.Fatalf("%s, byte %d: a scan ended at seq %d without an error", path, i, seq)
	}
	found := 0
	err = s.Get(context.Background(), GetQuery{ID: record.ID{Kind: record.OrderID, Value: 2}}, func(rs []record.Record) error {
		found += len(rs)
		return nil
	})
	if err != nil {
		note(err)
	} else if want := countOrder(2, 6); found != want {
		t.Fatalf("%s, byte %d: %d records of the order, want %d", path, i, found, want)
	}
}

func countOrder(order, last uint64) (n int) {
	for seq := uint64(1); seq <= last; seq++ {
		r := makeRecord(sym, seq)
		if r.HasID(record.ID{Kind: record.OrderID, Value: order}) {
			n++
		}
	}
	return n
}

// Verify of an open shard finds damage in memory and on disk.
func TestVerifyLive(t *testing.T) {
	fs := vfs.NewMem()
	s := opened(t, fs, "shard", smallOptions(t))
	defer mustClose(t, s)
	mustAppend(t, s, 3, 1, 10)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	b := plainBatch(t, sym, 5, 11, 10)
	if _, err := s.Append(4, b); err != nil {
		t.Fatal(err)
	}
	progress := 0
	sum, err := s.Verify(context.Background(), func(f sharddir.Finding) { t.Errorf("%+v", f) }, func(sharddir.Summary) { progress++ })
	if err != nil || sum.Records != 20 || sum.Files != 2 || progress != 2 {
		t.Errorf("%+v, %v, progress told %d times", sum, err, progress)
	}
	b.Records[3].Body[0]++ // callers must never do this, but bad memory may
	var found []sharddir.Finding
	if _, err := s.Verify(context.Background(), func(f sharddir.Finding) { found = append(found, f) }, nil); err != nil || len(found) != 1 || !strings.Contains(found[0].What, "in memory") {
		t.Errorf("%+v, %v", found, err)
	}
	fatal := make(chan error, 1)
	s.opts.OnFatal = func(err error) { fatal <- err }
	if err := s.Flush(); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a record that changed in memory was flushed: %v", err)
	}
	if err := <-fatal; !strings.Contains(err.Error(), "changed in memory") {
		t.Errorf("OnFatal was told %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := s.Verify(ctx, func(sharddir.Finding) {}, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

// A directory that an earlier build of this format version wrote must open.
func TestGoldenDirectory(t *testing.T) {
	const archive = "testdata/shard-v1"
	if *rewrite {
		fs := vfs.NewMem()
		smallShard(t, fs)
		for _, path := range []string{"SHARD", "instruments/IF2501/MANIFEST", "instruments/IF2501/" + sharddir.TableName(1, 3), "instruments/IF2501/" + sharddir.TableName(4, 6)} {
			b, err := durable.ReadFile(fs, "shard/"+path, 1<<20)
			if err == nil {
				err = os.MkdirAll(filepath.Dir(filepath.Join(archive, path)), 0o755)
			}
			if err == nil {
				err = os.WriteFile(filepath.Join(archive, path), b, 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(archive)); err != nil {
		t.Fatal(err)
	}
	s := mustOpen(t, vfs.Default, dir, smallOptions(t))
	defer mustClose(t, s)
	model{sym: {epoch: 5, lastSeq: 6}}.compare(t, s, "golden directory")
	if s.DurableIndex() != 4 {
		t.Errorf("durable index %d", s.DurableIndex())
	}
}

// The shard remembers damage that a read, a compaction or Verify has found, so that
// another replica can take over.
func TestDamageIsRemembered(t *testing.T) {
	for name, meet := range map[string]func(*Shard){
		"scan": func(s *Shard) {
			it, err := s.Scan(sym, ScanOptions{})
			if err != nil {
				t.Fatal(err)
			}
			for it.Next() {
			}
			it.Close()
		},
		"get": func(s *Shard) {
			_ = s.Get(context.Background(), GetQuery{ID: record.ID{Kind: record.OrderID, Value: 1}}, func([]record.Record) error { return nil })
		},
		"verify": func(s *Shard) { _, _ = s.Verify(context.Background(), func(sharddir.Finding) {}, nil) },
		"compaction": func(s *Shard) {
			in := s.owned.Load().bySymbol.get(sym)
			if _, err := s.compactTables(in, in.view.Load().tables); err == nil {
				t.Error("compacted")
			} else {
				s.gaveUp(err)
			}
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
			path := s.owned.Load().bySymbol.get(sym).view.Load().tables[0].path
			b, err := durable.ReadFile(fs, path, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			for i := range b {
				b[i] ^= 1
			}
			if err := durable.WriteFile(fs, path, b); err != nil {
				t.Fatal(err)
			}
			if err := s.Damage(); err != nil {
				t.Fatalf("before: %v", err)
			}
			meet(s)
			if err := s.Damage(); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), path) {
				t.Errorf("after: %v", err)
			}
		})
	}
}

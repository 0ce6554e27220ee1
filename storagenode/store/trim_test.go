package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// trimmable returns a shard with ten tables of ten records each and ten records in memory,
// after entry 13.
func trimmable(t *testing.T, fs vfs.FS) *Shard {
	t.Helper()
	o := smallOptions(t)
	o.TableBytesMax = 1 // no compactions
	s := opened(t, fs, "shard", o)
	for i := range uint64(11) {
		mustAppend(t, s, 3+i, 1+10*i, 10)
		if i < 10 {
			if err := s.Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

func tableFiles(t *testing.T, s *Shard) []string {
	t.Helper()
	names, err := s.fs.List(sharddir.InstrumentPath(s.fs, s.dir, sym))
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return !sharddir.IsTable(name) })
}

func TestATrimAsksForNoFlush(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	in := s.owned.Load().bySymbol.get(sym)
	in.diskMu.Lock() // a flush that has begun waits here
	err := s.Trim(14, []StreamTrim{trimOf(sym, 35)})
	mustAppend(t, s, 15, 111, 10)
	isQueued := in.queued.Load()
	in.diskMu.Unlock()
	noError(t, err, s.Flush(), awaitTrimmed(s))
	if files := tableFiles(t, s); isQueued || files[len(files)-1] != sharddir.TableName(101, 120) {
		t.Errorf("a flush was queued: %v; the tables are %v", isQueued, files)
	}
}

// A trim deletes whole tables. A partly trimmed table stays, but readers do not see its trimmed records.
func TestTrimDeletesWholeTables(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	if err := s.Trim(14, []StreamTrim{trimOf(sym, 35)}); err != nil {
		t.Fatal(err)
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	if err := awaitTrimmed(s); err != nil {
		t.Fatal(err)
	}
	files := tableFiles(t, s)
	if want := sharddir.TableName(31, 40); files[0] != want || len(files) != 8 {
		t.Errorf("%d tables are left, the first is %s; want 8 from %s on", len(files), files[0], want)
	}
	if got := scan(t, s, sym, ScanOptions{FromSeq: 36}); !slices.Equal(got, makeRecords(sym, 36, 75)) {
		t.Errorf("%d records after the trim, want 75", len(got))
	}
	_, err := s.Scan(sym, ScanOptions{})
	var e *rpcerr.Error
	if !errors.As(err, &e) || e.Code != storagepb.Code_CODE_TRIMMED || e.FirstSeq != 36 || e.LastSeq != 110 || e.Where != "/lake" || !strings.Contains(e.Message, "/lake") {
		t.Errorf("a scan from the beginning: %+v", err)
	}
	if tables, bytes := s.metrics.trimmedTables.Load(), s.metrics.trimmedBytes.Load(); tables != 3 || bytes == 0 {
		t.Errorf("%d tables of %d bytes are counted, want 3", tables, bytes)
	}
}

// A trim up to the end leaves no table. The stream goes on after it.
func TestTrimOfAWholeStream(t *testing.T) {
	fs := vfs.NewMem()
	s := trimmable(t, fs)
	if err := errors.Join(s.Trim(14, []StreamTrim{trimOf(sym, 110)}), s.Flush(), awaitTrimmed(s)); err != nil {
		t.Fatal(err)
	}
	if files := tableFiles(t, s); len(files) != 0 {
		t.Errorf("tables %v are left", files)
	}
	mustClose(t, s)
	s = mustOpen(t, fs, "shard", smallOptions(t))
	defer mustClose(t, s)
	res, err := s.OpenStream(15, sym, 6)
	if err != nil || res.LastSeq != 110 || *res.LastRecord != makeRecord(sym, 110) {
		t.Fatalf("open: %+v, %v", res, err)
	}
	if _, err := s.Append(16, makeBatch(t, sym, 6, 111, 10)); err != nil {
		t.Fatal(err)
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	m := model{sym: {epoch: 6, lastSeq: 120, trimmed: 110}}
	m.compare(t, s, "after the trim")
}

// A higher trim may delete the tables while PlanTrim describes a lower one.
func TestATrimIsOvertakenWhileItIsPlanned(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	if err := errors.Join(s.Trim(14, []StreamTrim{trimOf(sym, 110)}), s.Flush(), awaitTrimmed(s)); err != nil {
		t.Fatal(err)
	}
	in, err := s.find(sym)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := in.describe(35); err != nil || got.Seq != 110 {
		t.Errorf("got %+v, %v; want the present trim", got, err)
	}
}

func TestPlanTrimRefuses(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	right := trimOf(sym, 95)
	for _, c := range []struct {
		name  string
		sym   record.Symbol
		seq   uint64
		chain uint32
		where string
		want  storagepb.Code
	}{
		{"another chain", sym, 95, right.Chain + 1, "/lake", storagepb.Code_CODE_CORRUPT},
		{"the chain of another seq", sym, 96, right.Chain, "/lake", storagepb.Code_CODE_CORRUPT},
		{"the chain of another seq in memory", sym, 105, right.Chain, "/lake", storagepb.Code_CODE_CORRUPT},
		{"nothing", sym, 0, 0, "/lake", storagepb.Code_CODE_INVALID},
		{"after the end", sym, 111, right.Chain, "/lake", storagepb.Code_CODE_INVALID},
		{"nowhere", sym, 95, right.Chain, "", storagepb.Code_CODE_INVALID},
		{"a long story", sym, 95, right.Chain, strings.Repeat("x", sharddir.WhereBytesMax+1), storagepb.Code_CODE_INVALID},
		{"another instrument", symbols[1], 95, right.Chain, "/lake", storagepb.Code_CODE_NOT_OWNER},
	} {
		_, err := s.PlanTrim(c.sym, c.seq, c.chain, c.where)
		wantCode(t, c.name, err, c.want)
	}
	wantCode(t, "trim after the end", s.Trim(14, []StreamTrim{{sym, sharddir.Trim{Seq: 111, Where: "/lake"}}}), storagepb.Code_CODE_INVALID)
	if got := scan(t, s, sym, ScanOptions{}); len(got) != 110 {
		t.Errorf("%d records are left, want all 110", len(got))
	}
}

// A member whose records differ from those that were compared with the lake keeps its tables and reports
// damage. It still answers like the others.
func TestTrimOfOtherRecordsDeletesNothing(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	other := trimOf(sym, 35)
	other.Chain++
	if err := errors.Join(s.Trim(14, []StreamTrim{other}), s.Flush()); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "damage", func() bool { return s.Damage() != nil })
	if err := s.Damage(); !errors.Is(err, record.ErrCorrupt) || !strings.Contains(err.Error(), "they stay here") {
		t.Errorf("damage: %v", err)
	}
	if files := tableFiles(t, s); len(files) != 11 {
		t.Errorf("%d tables are left, want all 11", len(files))
	}
	_, err := s.Scan(sym, ScanOptions{FromSeq: 35})
	wantCode(t, "scan", err, storagepb.Code_CODE_TRIMMED)
	findings := 0
	if _, err := s.Verify(t.Context(), func(f sharddir.Finding) { findings++ }, nil); err != nil || findings == 0 {
		t.Errorf("verify: %d findings, %v", findings, err)
	}
}

// A scan fails if records ahead of it are trimmed. It never skips them.
func TestTrimDuringAScan(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	it, err := s.Scan(sym, ScanOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	var got []record.Record
	for it.Next() {
		if got = append(got, it.Records()...); len(got) == 20 {
			if err := errors.Join(s.Trim(14, []StreamTrim{trimOf(sym, 35)}), s.Flush()); err != nil {
				t.Fatal(err)
			}
		}
	}
	wantCode(t, "scan", it.Err(), storagepb.Code_CODE_TRIMMED)
	if !slices.Equal(got, makeRecords(sym, 1, 20)) {
		t.Errorf("%d records before the error, want 20", len(got))
	}
}

// A snapshot that was taken before a trim holds all its records, even if their tables have
// been deleted since.
func TestSnapshotBeforeATrim(t *testing.T) {
	fs := vfs.NewMem()
	s := trimmable(t, fs)
	defer mustClose(t, s)
	before := s.Snapshot()
	defer before.Release()
	if err := errors.Join(s.Trim(14, []StreamTrim{trimOf(sym, 75)}), s.Flush(), awaitTrimmed(s)); err != nil {
		t.Fatal(err)
	}
	after := s.Snapshot()
	defer after.Release()
	for name, c := range map[string]struct {
		snapshot *Snapshot
		trimmed  uint64
	}{"before": {before, 0}, "after": {after, 75}} {
		if _, err := c.snapshot.Persist(name); err != nil {
			t.Fatal(err)
		}
		if _, err := sharddir.VerifyDir(fs, name); err != nil {
			t.Error(err)
		}
		restored := mustOpen(t, fs, name, smallOptions(t))
		model{sym: {epoch: 5, lastSeq: 110, trimmed: c.trimmed}}.compare(t, restored, name)
		mustClose(t, restored)
	}
}

// Readers of every kind may run during trims. Each gets all that it asked for, or an error that says that records were trimmed.
// Verify never finds anything wrong.
func TestReadersBesideTrims(t *testing.T) {
	s := opened(t, vfs.Default, t.TempDir(), smallOptions(t))
	const batches, size = 400, 13
	done := make(chan struct{})
	var wg sync.WaitGroup
	seed := uint64(0)
	repeat := func(do func(rng *rand.Rand) error) {
		seed++
		rng := rand.New(rand.NewPCG(7, seed))
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if err := do(rng); err != nil && !errors.Is(err, rpcerr.ErrTrimmed) {
					t.Error(err)
					return
				}
			}
		})
	}
	repeat(func(rng *rand.Rand) error {
		last, _ := s.LastSeq(sym)
		next := 1 + rng.Uint64N(last+1)
		it, err := s.Scan(sym, ScanOptions{FromSeq: next})
		if err != nil {
			return err
		}
		defer it.Close()
		for r := range it.All() {
			if *r != makeRecord(sym, next) {
				return fmt.Errorf("seq %d comes instead of %d", r.Seq, next)
			}
			next++
		}
		if it.Err() == nil && next <= last {
			return fmt.Errorf("a scan ends before seq %d of %d", next, last)
		}
		return it.Err()
	})
	repeat(func(rng *rand.Rand) error {
		last, _ := s.LastSeq(sym)
		id, seq := record.ID{Kind: record.OrderID, Value: 1 + rng.Uint64N(last/3+1)}, uint64(0)
		return s.Get(t.Context(), GetQuery{Instrument: sym, ID: id}, func(rs []record.Record) error {
			if rs[0].Seq <= seq {
				return fmt.Errorf("%+v: seq %d comes after %d", id, rs[0].Seq, seq)
			}
			seq = rs[len(rs)-1].Seq
			return nil
		})
	})
	repeat(func(*rand.Rand) error {
		_, err := s.Verify(t.Context(), func(f sharddir.Finding) { t.Errorf("finding %+v", f) }, nil)
		return err
	})
	index := uint64(3)
	for i := range uint64(batches) {
		mustAppend(t, s, index, 1+size*i, size)
		if index++; i%20 == 19 {
			if err := errors.Join(s.Trim(index, []StreamTrim{trimOf(sym, size*i-100)}), s.Flush()); err != nil {
				t.Fatal(err)
			}
			index++
		}
	}
	close(done)
	wg.Wait()
	if err := awaitTrimmed(s); err != nil || s.metrics.trimmedTables.Load() == 0 {
		t.Errorf("%d tables were deleted, %v", s.metrics.trimmedTables.Load(), err)
	}
	mustClose(t, s)
}

func TestOneEntryWithTwoTrimsOfAnInstrument(t *testing.T) {
	s := trimmable(t, vfs.NewMem())
	defer mustClose(t, s)
	if err := s.Trim(14, []StreamTrim{trimOf(sym, 35), trimOf(sym, 55)}); !errors.Is(err, rpcerr.ErrInvalid) {
		t.Errorf("got %v", err)
	}
	if got := scan(t, s, sym, ScanOptions{FromSeq: 36}); len(got) != 75 {
		t.Errorf("%d records after the first trim, want 75", len(got))
	}
}

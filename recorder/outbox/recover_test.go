package outbox

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// reopenAfterBoot calls damage to simulate a lost page cache, and opens the outbox as after a reboot.
func reopenAfterBoot(t *testing.T, dir string, o Options, damage func()) *Writer {
	t.Helper()
	damage()
	o.BootID += "+"
	return open(t, dir, o)
}

func wide() Options {
	o := small()
	o.QuotaBytes = 32 * segmentBytes(32)
	o.Cursors = []string{"a", "b"}
	return o
}

// patch overwrites bytes of a file.
func patch(t *testing.T, path string, off int64, b []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(b, off); err != nil {
		t.Fatal(err)
	}
}

func slotOf(g uint64) (number uint64, off int64) {
	return (g - 1) / 32, segmentHeader + int64((g-1)%32)*record.Size
}

// tear makes the slot of g look as if its page had not been written.
func tear(t *testing.T, dir string, g uint64, from, to int) {
	number, off := slotOf(g)
	patch(t, segmentPath(dir, number), off+int64(from), make([]byte, to-from))
}

func setPublished(t *testing.T, dir string, v uint64) {
	patch(t, filepath.Join(dir, controlName), publishedOffset, binary.LittleEndian.AppendUint64(nil, v))
}

// After a machine crash at any point, recovery keeps the whole transactions before the first damaged
// record, and never a partial one.
func TestTornTailIsCutAtAWholeTransaction(t *testing.T) {
	for _, c := range []struct {
		name      string
		torn      uint64 // global sequence number; transactions are 1–5, 6–10, …, up to 100
		from, to  int    // bytes of the record that were lost
		published uint64 // as the control page has it on disk
		want, cut uint64
	}{
		{"nothing lost", 0, 0, 0, 100, 100, 0},
		{"counter not written", 0, 0, 0, 0, 100, 0},
		{"counter half-way", 0, 0, 0, 60, 100, 0},
		{"last record gone", 100, 0, 128, 100, 95, 5},
		{"first of the last transaction", 96, 0, 128, 100, 95, 5},
		{"body of one record", 98, 48, 128, 100, 95, 5},
		{"half a body", 98, 88, 128, 100, 95, 5},
		{"hole in the middle", 33, 0, 128, 100, 30, 70},
		{"everything", 1, 0, 128, 100, 0, 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "outbox")
			w := open(t, dir, wide())
			for range 20 {
				publish(t, w, 5)
			}
			w.Close()
			w = reopenAfterBoot(t, dir, wide(), func() {
				setPublished(t, dir, c.published)
				if c.torn > 0 {
					tear(t, dir, c.torn, c.from, c.to)
				}
			})
			rep := w.Recovery()
			if !rep.BootChanged || rep.Published != c.want || rep.CutRecords != c.cut || rep.PublishedBefore != c.published {
				t.Fatalf("%+v", rep)
			}
			publish(t, w, 3)
			r := openReader(t, dir, "a")
			if n := readAll(t, r); uint64(n) != c.want+3 {
				t.Fatalf("read %d of %d", n, c.want+3)
			}
		})
	}
}

// Records beyond the cut must not come back after another machine crash.
func TestCutRecordsStayCut(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	w := open(t, dir, wide())
	for range 20 {
		publish(t, w, 5)
	}
	w.Close()
	w = reopenAfterBoot(t, dir, wide(), func() { tear(t, dir, 41, 0, 128) })
	publish(t, w, 1)
	w.Close()
	o := wide()
	o.BootID = "third"
	w = open(t, dir, o)
	if rep := w.Recovery(); rep.Published != 41 || rep.CutRecords != 0 {
		t.Fatalf("%+v", rep)
	}
}

// The counter can be too low after damage to its page, or after a kill just before it is stored. Recovery
// must keep the whole transactions beyond it.
func TestTransactionsBehindTheCounterAreKept(t *testing.T) {
	for _, low := range []uint64{0, 5, 37, 64} {
		dir := filepath.Join(t.TempDir(), "outbox")
		w := open(t, dir, wide())
		for range 20 {
			publish(t, w, 5)
		}
		w.Close()
		setPublished(t, dir, low)
		if rep := open(t, dir, wide()).Recovery(); rep.BootChanged || rep.Published != 100 || rep.CutRecords != 0 {
			t.Errorf("counter at %d: %+v", low, rep)
		}
	}
}

// Slots of a transaction that was never published must not be taken for records
// after the machine goes down under the next writer.
func TestUnpublishedSlotsAreCleared(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	w := open(t, dir, wide())
	publish(t, w, 5)
	publish(t, w, 5)
	w.Close()
	tear(t, dir, 10, 2, 4)  // killed before the last slot was marked
	setPublished(t, dir, 5) // and so before the store
	w = open(t, dir, wide())
	if rep := w.Recovery(); rep.BootChanged || rep.Published != 5 {
		t.Fatalf("%+v", rep)
	}
	waitReserve(t, w, 1)
	if r := w.Next(); *r != (record.Record{Header: record.Header{GlobalSeq: 6}}) {
		t.Fatalf("a slot must be zero but for its global: %+v", r)
	}
	fill(&w.slots[w.at-1])
	w.Commit()
	publish(t, w, 1)
	w.Close()
	o := wide()
	o.BootID = "second"
	if rep := open(t, dir, o).Recovery(); rep.Published != 7 {
		t.Fatalf("%+v", rep)
	}
}

// A random subset of pages is lost. Recovery always keeps a prefix of the published transactions.
func TestRandomPageLoss(t *testing.T) {
	long.Scenario(t)
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 5))
		dir := filepath.Join(t.TempDir(), "outbox")
		w := open(t, dir, wide())
		var ends []uint64
		for range 30 {
			publish(t, w, 1+rng.IntN(20))
			ends = append(ends, w.Published())
		}
		w.Close()
		for g := uint64(1); g <= w.committed; g += 4 { // sectors of 512 bytes
			if rng.IntN(100) < 2 {
				number, off := slotOf(g)
				patch(t, segmentPath(dir, number), off, make([]byte, 4*record.Size))
			}
		}
		w = reopenAfterBoot(t, dir, wide(), func() { setPublished(t, dir, rng.Uint64N(w.committed+1)) })
		got, whole := w.Recovery().Published, false
		for _, e := range append(ends, 0) {
			whole = whole || got == e
		}
		r := openReader(t, dir, "a")
		if n := readAll(t, r); !whole || uint64(n) != got {
			t.Fatalf("seed %d: recovered %d, read %d, transactions end at %v", seed, got, n, ends)
		}
		r.Close()
	}
}

// A cursor has passed records that the outbox lost. Their sequence numbers are not reused.
func TestGlobalSeqsKnownElsewhereAreNotUsedAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	w := open(t, dir, wide())
	for range 20 {
		publish(t, w, 5)
	}
	a := openReader(t, dir, "a")
	a.SetCursor(95) // proves nothing: it may have passed records that are not its own
	a.Close()
	w.Close()
	stored := wide()
	stored.StartGlobalSeq = 90
	w = reopenAfterBoot(t, dir, stored, func() { tear(t, dir, 41, 0, 128) })
	rep := w.Recovery()
	if rep.Published != 90 || rep.VoidRecords != 50 {
		t.Fatalf("%+v", rep)
	}
	publish(t, w, 3)
	b := openReader(t, dir, "b")
	for g := uint64(1); g <= 93; g++ {
		rs := b.Peek()
		if len(rs) == 0 || rs[0].GlobalSeq != g || Void(&rs[0]) != (g > 40 && g <= 90) {
			t.Fatalf("global %d: %v %+v", g, b.Err(), rs[:min(1, len(rs))])
		}
		b.Advance(1)
	}
	b.Close()
	w.Close()
	o := wide()
	o.BootID = "third" // voids survive the next revalidation
	if rep := open(t, dir, o).Recovery(); rep.Published != 93 || rep.CutRecords != 0 || rep.VoidRecords != 0 {
		t.Fatalf("%+v", rep)
	}
}

func TestStartGlobalSeq(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	o := wide()
	o.StartGlobalSeq = 1_000_000
	w := open(t, dir, o)
	publish(t, w, 40)
	r := openReader(t, dir, "a")
	if rs := r.Peek(); len(rs) != 32 || rs[0].GlobalSeq != 1_000_001 {
		t.Fatalf("%d records", len(rs))
	}
	readAll(t, r)
	r.SetCursor(r.Position())
	r.Close()
	b := openReader(t, dir, "b")
	b.SetCursor(b.Published())
	b.Close()
	w.Close()
	// With no backlog, the outbox jumps to the higher number without voids.
	o.StartGlobalSeq = 9_000_000
	w = open(t, dir, o)
	if w.Published() != 9_000_000 || w.OpenCount() != 2 {
		t.Fatalf("published %d", w.Published())
	}
	publish(t, w, 2)
	r = openReader(t, dir, "a")
	if n := readAll(t, r); n != 2 || r.Position() != 9_000_002 {
		t.Fatalf("read %d up to %d", n, r.Position())
	}
	r.Close()
	w.Close()
	// There is a backlog, and the voids for the gap would exceed the quota.
	o.StartGlobalSeq = 99_000_000
	if _, err := Open(dir, o); err == nil || !strings.Contains(err.Error(), "QuotaBytes") {
		t.Fatalf("got %v", err)
	}
	o.StartGlobalSeq = 5
	if got := open(t, dir, o).Published(); got != 9_000_002 {
		t.Fatalf("published %d", got)
	}
}

func TestInterruptedRebaseGoesOn(t *testing.T) {
	for step := range 4 {
		dir := filepath.Join(t.TempDir(), "outbox")
		w := open(t, dir, wide())
		publish(t, w, 40)
		for _, name := range []string{"a", "b"} {
			r := openReader(t, dir, name)
			r.SetCursor(40)
			r.Close()
		}
		w.Close()
		o := wide()
		o.StartGlobalSeq = 500
		// Interrupt rebase after each of its steps.
		if step > 0 {
			must(t, os.WriteFile(cursorPath(dir, "a"), encodeCursor(500), 0o644))
		}
		if step > 1 {
			must(t, os.WriteFile(cursorPath(dir, "b"), encodeCursor(500), 0o644))
			numbers, err := listSegments(dir)
			must(t, err)
			for _, n := range numbers {
				must(t, os.Remove(segmentPath(dir, n)))
			}
		}
		if step > 2 {
			c, err := openControl(dir, 3)
			must(t, err)
			h := c.header
			h.base = 500
			must(t, c.writeHeader(h))
		}
		w = open(t, dir, o)
		if w.Published() != 500 {
			t.Fatalf("step %d: published %d, %+v", step, w.Published(), w.Recovery())
		}
		publish(t, w, 40)
		r := openReader(t, dir, "b")
		if n := readAll(t, r); n != 40 {
			t.Fatalf("step %d: read %d", step, n)
		}
		r.Close()
		w.Close()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOpeningRisesAlsoWhenAHeaderCopyIsDamaged(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	last := uint64(0)
	for i := range 12 {
		w := open(t, dir, small())
		if w.OpenCount() <= last {
			t.Fatalf("opening %d after %d", w.OpenCount(), last)
		}
		last = w.OpenCount()
		w.Close()
		if i%2 == 1 { // the current copy
			off := int64(0)
			if w.control.header.generation%2 == 0 {
				off = headerCopyB
			}
			patch(t, filepath.Join(dir, controlName), off+[]int64{20, 0, 8}[i/2%3], [][]byte{{0xff}, make([]byte, headerBytes), {9}}[i/2%3])
		}
	}
}

func TestDamageIsNamed(t *testing.T) {
	control := func(dir string) string { return filepath.Join(dir, controlName) }
	for _, c := range []struct {
		name   string
		damage func(t *testing.T, dir string)
		is     error
		says   []string
	}{
		{"control both copies", func(t *testing.T, dir string) {
			patch(t, control(dir), 30, []byte{1})
			patch(t, control(dir), headerCopyB+30, []byte{1})
		}, ErrDamaged, []string{"control", "both copies"}},
		{"control short", func(t *testing.T, dir string) { must(t, os.Truncate(control(dir), 100)) }, ErrDamaged, []string{"control", "100 bytes"}},
		{"control gone", func(t *testing.T, dir string) { must(t, os.Remove(control(dir))) }, ErrDamaged, []string{"control", "missing"}},
		{"control of a later version", func(t *testing.T, dir string) {
			b := (&header{generation: 9}).encode()
			b[8] = 9
			binary.LittleEndian.PutUint32(b[252:], crc32.Checksum(b[:252], record.Castagnoli))
			patch(t, control(dir), 0, b)
		}, ErrVersion, []string{"control", "version 9"}},
		{"counter flipped up", func(t *testing.T, dir string) { setPublished(t, dir, 77|1<<20) }, ErrDamaged, []string{"missing", "records 1 to"}},
		{"counter flipped a little", func(t *testing.T, dir string) { setPublished(t, dir, 78) }, ErrDamaged, []string{"published 78", "segment-"}},
		{"segment magic", func(t *testing.T, dir string) { patch(t, segmentPath(dir, 1), 0, []byte("x")) }, ErrDamaged,
			[]string{"segment-00000000000000000001", "magic", "records 1 to 32 are good", "75 were published"}},
		{"segment of a later version", func(t *testing.T, dir string) { patch(t, segmentPath(dir, 0), 8, []byte{2}) }, ErrVersion, []string{"segment-", "version 2"}},
		{"segment short", func(t *testing.T, dir string) { must(t, os.Truncate(segmentPath(dir, 2), 5000)) }, ErrDamaged,
			[]string{"segment-00000000000000000002", "5000 bytes", "records 1 to 64 are good"}},
		{"segment gone", func(t *testing.T, dir string) { must(t, os.Remove(segmentPath(dir, 0))) }, ErrDamaged, []string{"segment-00000000000000000000", "missing"}},
		{"segment renamed", func(t *testing.T, dir string) { must(t, os.Rename(segmentPath(dir, 1), segmentPath(dir, 0))) }, ErrDamaged, []string{"says segment 1"}},
		{"cursor", func(t *testing.T, dir string) {
			patch(t, cursorPath(dir, "a"), cursorA, []byte{1})
			patch(t, cursorPath(dir, "a"), cursorB, []byte{1})
		}, ErrDamaged, []string{"cursor-a", "both of its values"}},
		{"cursor magic", func(t *testing.T, dir string) { patch(t, cursorPath(dir, "a"), 0, []byte("x")) }, ErrDamaged, []string{"cursor-a", "magic"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "outbox")
			w := open(t, dir, wide())
			for range 15 {
				publish(t, w, 5)
			}
			w.Close()
			c.damage(t, dir)
			_, err := Open(dir, wide())
			if !errors.Is(err, c.is) {
				t.Fatalf("got %v", err)
			}
			for _, s := range c.says {
				if !strings.Contains(err.Error(), s) {
					t.Errorf("%q is not in: %v", s, err)
				}
			}
		})
	}
}

func TestALaterRecordIsNotCutOff(t *testing.T) {
	for name, c := range map[string]struct {
		boot      string
		published uint64
	}{"after a crash of the machine": {"+", 15}, "after a kill before the counter was stored": {"", 5}} {
		t.Run(name, func(t *testing.T) {
			dir, o := filepath.Join(t.TempDir(), "outbox"), wide()
			w := open(t, dir, o)
			publish(t, w, 5)
			waitReserve(t, w, 10)
			for range 10 {
				r := w.Next()
				fill(r)
				if r.GlobalSeq == 8 {
					r.Type = 99
				}
			}
			w.Commit()
			w.Close()
			setPublished(t, dir, c.published)
			before, err := os.ReadFile(segmentPath(dir, 0))
			must(t, err)

			o.BootID += c.boot
			if _, err := Open(dir, o); !errors.Is(err, ErrVersion) || errors.Is(err, ErrDamaged) {
				t.Errorf("got %v", err)
			}
			if after, err := os.ReadFile(segmentPath(dir, 0)); string(after) != string(before) {
				t.Errorf("the segment has changed: %v", err)
			}
		})
	}
}

func TestOptionsAreChecked(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	w := open(t, dir, small())
	w.Close()
	for field, spoil := range map[string]func(*Options){
		"Cluster":        func(o *Options) { o.Cluster = "" },
		"SegmentRecords": func(o *Options) { o.SegmentRecords = 64 },
		"QuotaBytes":     func(o *Options) { o.QuotaBytes = 1000 },
		"AheadSegments":  func(o *Options) { o.AheadSegments = -1 },
		"cursor name":    func(o *Options) { o.Cursors = []string{"../x"} },
	} {
		o := small()
		spoil(&o)
		if _, err := Open(dir, o); !errors.Is(err, ErrOptions) || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
		if o.SegmentRecords == 64 {
			o.SegmentRecords = 31 // 64 would be valid for a new outbox
		}
		fresh := filepath.Join(t.TempDir(), "outbox")
		if _, err := Open(fresh, o); !errors.Is(err, ErrOptions) || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
		if _, err := os.Stat(fresh); err == nil {
			t.Errorf("%s: a directory was created", field)
		}
	}
	o := small()
	o.Cluster = "other"
	if _, err := Open(dir, o); !errors.Is(err, ErrWrongCluster) || !strings.Contains(err.Error(), dir) {
		t.Errorf("got %v", err)
	}
}

func TestInspectFindsDamage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	if _, err := Inspect(dir); !errors.Is(err, ErrNotFound) {
		t.Fatalf("got %v", err)
	}
	w := open(t, dir, wide())
	for range 20 {
		publish(t, w, 5)
	}
	info, err := Inspect(dir) // the writer is still open
	if err != nil || info.CheckedRecords != 100 || len(info.Problems) > 0 || info.WriterPID != os.Getpid() || len(info.Cursors) != 2 || info.Cluster != "test" {
		t.Fatalf("%v %+v", err, info)
	}
	w.Close()
	tear(t, dir, 50, 60, 61)
	patch(t, segmentPath(dir, 2), 12, []byte{1})
	before := fmt.Sprint(listing(t, dir))
	info, err = Inspect(dir)
	if err != nil || len(info.Problems) != 2 || !strings.Contains(info.Problems[0].What, "record 50 is torn or corrupt") {
		t.Fatalf("%v %+v", err, info)
	}
	if after := fmt.Sprint(listing(t, dir)); after != before {
		t.Errorf("Inspect changed the directory: %s → %s", before, after)
	}
}

func listing(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	var list []string
	for _, e := range entries {
		info, err := e.Info()
		must(t, err)
		list = append(list, fmt.Sprint(e.Name(), info.Size(), info.ModTime()))
	}
	return list
}

func FuzzControlAndCursorPages(f *testing.F) {
	h := header{segmentRecords: 64, generation: 1, bootID: "b", cluster: "c"}
	page := make([]byte, pageBytes)
	copy(page, h.encode())
	f.Add(page)
	f.Add(encodeCursor(7))
	f.Fuzz(func(t *testing.T, b []byte) {
		page := make([]byte, pageBytes)
		copy(page, b)
		if h, err := readHeader(page); err == nil && checkSegmentRecords(h.segmentRecords) != nil {
			t.Errorf("accepted %+v", h)
		}
		_, _ = decodeCursor(page)
		_ = checkSegmentHeader(page, &h, 3)
	})
}

// delivered returns a closed outbox that keeps 100 records, of which all readers are done with the first 90.
func delivered(t *testing.T) (dir string, o Options) {
	t.Helper()
	dir, o = filepath.Join(t.TempDir(), "outbox"), wide()
	o.Keep = true
	w := open(t, dir, o)
	for range 20 {
		publish(t, w, 5)
	}
	for _, name := range o.Cursors {
		r := openReader(t, dir, name)
		r.SetCursor(90)
		r.Close()
	}
	w.Close()
	return dir, o
}

// mustServe checks that a new reader gets voids up to record voids, and then all records up to last.
func mustServe(t *testing.T, dir string, voids, last uint64) {
	t.Helper()
	r := openReader(t, dir, "new")
	defer r.Close()
	if r.Position() > voids {
		t.Fatalf("the first record is %d, want %d", r.Position()+1, voids+1)
	}
	for g := r.Position() + 1; g <= last; g++ {
		if rs := r.PeekWhole(1); len(rs) == 0 || Void(&rs[0]) != (g <= voids) {
			t.Fatalf("record %d: %v %+v", g, r.Err(), rs)
		}
		r.Advance(1)
	}
}

func TestALostSegmentBehindTheCursorsCostsNoUnreadRecord(t *testing.T) {
	for name, lose := range map[string]func(path string){
		"missing":   func(path string) { _ = os.Remove(path) },
		"no header": func(path string) { patch(t, path, 0, make([]byte, 64)) },
	} {
		for _, boot := range []string{testBoot, "next"} {
			t.Run(name+"/"+boot, func(t *testing.T) {
				dir, o := delivered(t)
				lose(segmentPath(dir, 1))
				o.BootID = boot
				open(t, dir, o)
				mustServe(t, dir, 64, 100)
			})
		}
	}
}

// The kernel may write a cursor back before the records that it has passed.
func TestRecordsBehindTheCursorsThatNeverReachedTheDisk(t *testing.T) {
	for _, c := range []struct {
		torn        []uint64
		voids, last uint64
	}{{[]uint64{3, 40}, 40, 100}, {[]uint64{64}, 64, 100}, {[]uint64{90}, 90, 100}, {[]uint64{90, 91}, 90, 90}} {
		t.Run(fmt.Sprint(c.torn), func(t *testing.T) {
			dir, o := delivered(t)
			for _, g := range c.torn {
				tear(t, dir, g, 0, 128)
			}
			o.BootID = "next"
			open(t, dir, o).Close()
			if got := open(t, dir, o).Published(); got != c.last {
				t.Errorf("%d records are published, want %d", got, c.last)
			}
			mustServe(t, dir, c.voids, c.last)
		})
	}
}

// A cursor that only the writer's process uses is at the oldest record. Left behind, it must not make damage there count.
func TestATemporaryCursorIsIgnored(t *testing.T) {
	dir, o := delivered(t)
	openReader(t, dir, "replay").Close()
	tear(t, dir, 40, 0, 128)
	o.BootID, o.TemporaryCursors = "next", []string{"replay", "absent"}
	open(t, dir, o)
	mustServe(t, dir, 40, 100)
}

// A shard that was added while the machine was down has no records, so it does not need those that are lost.
func TestANewCursorMakesNoDamageCount(t *testing.T) {
	dir, o := delivered(t)
	tear(t, dir, 20, 0, 128)
	o.BootID, o.Cursors = "next", append(o.Cursors, "c")
	open(t, dir, o)
	mustServe(t, dir, 20, 100)
}

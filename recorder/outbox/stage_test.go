package outbox

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

func staged() Options {
	return Options{Cluster: "test", SegmentRecords: 1024, QuotaBytes: 4 << 20, AheadSegments: 6, BootID: testBoot, staged: true}
}

func TestStagedTransactionsOfAnySizeArriveWhole(t *testing.T) {
	dir, random := filepath.Join(memoryDir(t), "outbox"), rand.New(rand.NewPCG(1, 2))
	for range 3 {
		w := open(t, dir, staged())
		r := openReader(t, dir, "a")
		for range 100 {
			n := 1 + random.IntN([]int{3, stageRecords + 1, 3 * stageRecords}[random.IntN(3)])
			if publish(t, w, n); readAll(t, r) != n {
				t.Fatalf("a transaction of %d records that ends with %d", n, w.Published())
			}
			r.SetCursor(r.Position())
		}
		must(t, w.Close())
		must(t, r.Close())
		if info, err := Inspect(dir); err != nil || len(info.Problems) > 0 {
			t.Fatalf("%v, %+v", err, info)
		}
	}
}

// A mapping that may not be written faults as one does for which a copy-on-write disk has no block.
func TestAFullDiskRefusesOrdersAndTakesCancels(t *testing.T) {
	dir := filepath.Join(memoryDir(t), "outbox")
	o := staged()
	must(t, o.complete())
	w, err := openWriter(dir, o)
	must(t, err)
	defer stop(t, w)
	r := openReader(t, dir, "a")
	w.preallocator.prepare()
	segment := w.preallocator.ready(0).data
	must(t, unix.Mprotect(segment, unix.PROT_READ))
	publishWith := func(left int64) { // the write has room once only so much of the reserve is left
		stepping(func() { publish(t, w, 5) }, func(s files.Step, _, _ string) error {
			if s == files.StepWrite && files.ReserveLeft(dir) > left {
				return unix.ENOSPC
			}
			return nil
		})
		if n := readAll(t, r); n != 5 {
			t.Fatalf("%d of 5 records", n)
		}
	}
	if publishWith(o.reserveBytes() / 2); !w.Reserve(scarceRecords + 1) {
		t.Error("half of the reserve is not enough for an order")
	}
	if publishWith(o.reserveBytes() / 4); w.Reserve(scarceRecords+1) || !w.Reserve(scarceRecords) {
		t.Error("the rest of the reserve is not kept for cancels")
	}
	if publishWith(0); w.Reserve(1) {
		t.Error("it takes a record without any reserve")
	}
	if w.preallocator.fillReserve(); !w.Reserve(scarceRecords + 1) {
		t.Error("it takes no order although there is room again")
	}
}

func TestShrinkKeepsTheLastRecords(t *testing.T) {
	dir := filepath.Join(memoryDir(t), "outbox")
	w := open(t, dir, staged())
	r := openReader(t, dir, "a")
	for range 40 {
		publish(t, w, 100)
	}
	must(t, w.Close())
	readAll(t, r)
	r.SetCursor(r.Position())
	must(t, r.Close())
	must(t, Shrink(dir, 1500))
	info, err := Inspect(dir)
	if _, absent := os.Stat(filepath.Join(dir, files.ReserveName)); err != nil || absent == nil || info.First != 2049 || info.CheckedRecords != 4000-2048 {
		t.Errorf("%v, %v, %+v", err, absent, info)
	}
}

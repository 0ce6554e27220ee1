package outbox

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Records that every cursor has passed are retained for a while, and a cursor can rewind to them. They are dropped before the
// writer would run out of room.
func TestWhatIsDoneWithIsKept(t *testing.T) {
	const segment, quota = 256, 16
	o := Options{Cluster: "test", SegmentRecords: segment, QuotaBytes: quota * segmentBytes(segment), AheadSegments: 2, Cursors: []string{"r"}, Keep: true}
	w := open(t, filepath.Join(t.TempDir(), "outbox"), o)
	r := openReader(t, w.Dir(), "r")
	publish := func(n int) {
		t.Helper()
		for range n {
			for end := time.Now().Add(10 * time.Second); !w.Reserve(1); time.Sleep(100 * time.Microsecond) {
				if time.Now().After(end) {
					t.Fatalf("no room after record %d: %+v", w.Published(), w.Stats())
				}
			}
			fill(w.Next())
			w.Commit()
		}
	}
	for range 3 * quota { // the quota, three times over
		publish(segment)
		r.SetCursor(w.Published())
	}
	done, lowest := r.Cursor(), uint64(0)
	back, err := r.Rewind(func(rec *record.Record) (yes, more bool) {
		lowest = rec.GlobalSeq
		return rec.GlobalSeq > done-2*segment, true
	})
	if err != nil || !back || r.Cursor() != done-2*segment || r.Position() != r.Cursor() || lowest > done-3*segment {
		t.Fatalf("%t, %v: the cursor is at %d of %d, and the oldest record is %d", back, err, r.Cursor(), done, lowest)
	}
	if rs := r.PeekWhole(1); len(rs) != 1 || checkFilled(&rs[0], r.Cursor()+1) != nil {
		t.Errorf("after the cursor come %v, %v", rs, r.Err())
	}
	shown := 0
	if back, err := r.Rewind(func(*record.Record) (yes, more bool) { shown++; return false, shown < 3 }); back || err != nil || shown != 3 {
		t.Errorf("nothing is wanted: %t, %v; %d records were shown", back, err, shown)
	}
	publish((quota - 4) * segment) // the reader stalls, and the retained records are dropped
	if s := w.Stats(); s.Segments > quota {
		t.Errorf("%+v", s)
	}
}

// A full outbox still has the records after the checkpoint, unless they take more than is retained. Stats counts their room as used.
func TestRecordsAfterTheCheckpointOutlastTheQuota(t *testing.T) {
	const segment, quota, delivered = 32, 16, 20 * 32
	for checkpoint, first := range map[uint64]uint64{
		delivered:             delivered + 1,
		delivered - 1:         delivered - segment + 1,
		delivered - 4*segment: delivered - 4*segment + 1,
		delivered - 5*segment: delivered + 1,
	} {
		o := scriptOptions(segment)
		o.QuotaBytes, o.AheadSegments, o.Keep, o.Cursors = quota*segmentBytes(segment), 2, true, []string{"r"}
		o.Checkpoint = func() uint64 { return checkpoint }
		must(t, o.complete())
		w, err := openWriter(filepath.Join(memoryDir(t), "outbox"), o)
		must(t, err)
		r, promised := openReader(t, w.Dir(), "r"), uint64(0)
		for w.preallocator.prepare(); w.Reserve(1); w.preallocator.prepare() {
			fill(w.Next())
			w.Commit()
			if w.Published() <= delivered {
				r.SetCursor(w.Published())
				promised = w.Published() + w.Stats().FreeRecords
			}
		}
		if kept := w.preallocator.h.first(w.preallocator.live[0].number); kept != first || w.Published() != first-1+quota*segment || w.Published() != promised {
			t.Errorf("checkpoint %d: records %d to %d are kept, want them from %d to the promised %d", checkpoint, kept, w.Published(), first, promised)
		}
		stop(t, w)
	}
}

// If the disk fills up before the quota, retained records are dropped to make room, and nothing is refused.
func TestWhatIsKeptGoesWhenTheDiskIsFull(t *testing.T) {
	const segment = 32
	o := scriptOptions(segment)
	o.QuotaBytes, o.AheadSegments, o.Keep, o.Cursors = 32*segmentBytes(segment), 2, true, nil
	must(t, o.complete())
	w, err := openWriter(filepath.Join(memoryDir(t), "outbox"), o)
	must(t, err)
	defer stop(t, w)
	r := openReader(t, w.Dir(), "r")
	full := func(s files.Step, _, _ string) error {
		if s == files.StepAllocate && w.preallocator.segments.Load() >= 6 {
			return unix.ENOSPC
		}
		return nil
	}
	for range 64 {
		for range segment {
			if !w.Reserve(1) {
				t.Fatalf("no room after record %d: %+v", w.Published(), w.Stats())
			}
			fill(w.Next())
			w.Commit()
		}
		r.SetCursor(w.Published())
		stepping(func() { w.preallocator.prepare() }, full)
	}
	if s := w.Stats(); s.LastError != nil || s.Segments > 6 {
		t.Errorf("%+v", s)
	}
}

// Only delivery frees the disk, so an outbox with a backlog must open on a full one.
func TestABacklogOpensOnAFullDisk(t *testing.T) {
	o := scriptOptions(32)
	o.QuotaBytes, o.AheadSegments, o.Keep, o.Cursors = 32*segmentBytes(32), 2, true, []string{"r"}
	must(t, o.complete())
	dir := filepath.Join(memoryDir(t), "outbox")
	w, err := openWriter(dir, o)
	must(t, err)
	for w.Reserve(1) {
		fill(w.Next())
		w.Commit()
	}
	stop(t, w)
	stepping(func() {
		w, err = openWriter(dir, o)
		must(t, err)
		defer stop(t, w)
		if w.Reserve(1) || !errors.Is(w.Stats().LastError, unix.ENOSPC) {
			t.Errorf("%+v", w.Stats())
		}
		openReader(t, dir, "r").SetCursor(w.Published())
		if w.preallocator.prepare(); !w.Reserve(1) || w.preallocator.keep != o.keepSegments() {
			t.Errorf("after the delivery: %+v", w.Stats())
		}
	}, func(s files.Step, _, _ string) error {
		if s == files.StepAllocate {
			return unix.ENOSPC
		}
		return nil
	})
}

package outbox

import (
	"iter"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Backward yields the published records from globalSeq down, including those that Options.Keep retains. It ends before
// the first one that is recycled, void or unreadable. A record is valid only during its turn, and no segment is recycled
// until the loop ends.
func (w *Writer) Backward(globalSeq uint64) iter.Seq[*record.Record] {
	return func(yield func(*record.Record) bool) {
		lock, err := files.Lock(filepath.Join(w.dir, cursorLockName))
		if err != nil {
			return
		}
		defer lock.Close()
		h, g := &w.control.header, min(globalSeq, w.Published())
		for g >= h.first(0) && w.backwardInSegment(g, yield) {
			g -= h.slot(g) + 1
		}
	}
}

// backwardInSegment reports whether it has yielded all records from g down to the first of its segment.
func (w *Writer) backwardInSegment(g uint64, yield func(*record.Record) bool) bool {
	h := &w.control.header
	s, err := mapSegment(w.dir, h, h.number(g), unix.PROT_READ, 0)
	if err != nil {
		return false
	}
	defer files.Unmap(s.data)
	for first := h.first(s.number); g >= first; g-- {
		if r := &s.slots[g-first]; s.checkWhole(g-first, g) != nil || Void(r) || !yield(r) {
			return false
		}
	}
	return true
}

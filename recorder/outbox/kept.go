package outbox

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Oldest returns the position after which the outbox has records now, including those that Options.Keep retains.
func (r *Reader) Oldest() uint64 {
	numbers, err := listSegments(r.dir)
	if err != nil || len(numbers) == 0 {
		return r.Cursor()
	}
	return min(r.Cursor(), r.h.first(numbers[0])-1)
}

// Retained copies up to most records after a position that the cursor has passed. It ends before the first one that is
// recycled or damaged.
func (r *Reader) Retained(after uint64, most int) []record.Record {
	if after >= r.Cursor() || after+1 < r.h.first(0) {
		return nil
	}
	lock, err := files.Lock(filepath.Join(r.dir, cursorLockName)) // keeps the segment from being recycled
	if err != nil {
		return nil
	}
	defer lock.Close()
	s, err := mapSegment(r.dir, r.h, r.h.number(after+1), unix.PROT_READ, 0)
	if err != nil {
		return nil
	}
	defer files.Unmap(s.data)
	first, n := r.h.slot(after+1), uint64(0)
	for n < min(uint64(most), r.Cursor()-after, r.h.segmentRecords-first) && s.checkWhole(first+n, after+1+n) == nil {
		n++
	}
	return append([]record.Record(nil), s.slots[first:first+n]...)
}

package outbox

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/outbox/seal"
)

// raise advances published past every sequence number that is known to be used: those that a cursor has passed, and
// Options.StartGlobalSeq. Their records are lost here, but reusing the numbers would give two records the same one.
func (r *recovered) raise() error {
	published := r.control.published.Load()
	to := max(published, r.options.StartGlobalSeq)
	for _, c := range r.cursors {
		to = max(to, c.GlobalSeq)
	}
	if to == published {
		return nil
	}
	r.report.VoidRecords = to - published
	if len(r.segments) == 0 || r.drained(published) {
		return r.rebase(to)
	}
	return r.fillVoids(published, to)
}

// rebase makes an outbox with no unread records continue after globalSeq. It can be interrupted at any point; the next
// raise finishes it.
func (r *recovered) rebase(globalSeq uint64) error {
	for _, c := range r.cursors {
		if c.GlobalSeq < globalSeq {
			if err := r.moveCursor(c.Name, globalSeq); err != nil {
				return err
			}
		}
	}
	r.unmapAll()
	numbers, err := listSegments(r.dir)
	if err != nil {
		return err
	}
	for _, n := range numbers {
		if err := files.Remove(segmentPath(r.dir, n)); err != nil {
			return fmt.Errorf("outbox: %w", err)
		}
	}
	// After a crash between these two steps, trust finds published below the base and no segment.
	h := r.control.header
	h.base = globalSeq
	if err := r.control.writeHeader(h); err != nil {
		return err
	}
	return r.control.publish(globalSeq)
}

// moveCursor sets a cursor that no reader has open.
func (r *recovered) moveCursor(name string, globalSeq uint64) error {
	f, err := holdCursor(r.dir, name)
	if err != nil {
		return fmt.Errorf("%w; stop that reader, then open the outbox again", err)
	}
	defer f.Close()
	return files.WriteWhole(cursorPath(r.dir, name), encodeCursor(globalSeq))
}

// fillVoids publishes a void for each sequence number in (from, to]. A rebase is not possible, because earlier records
// still wait for a reader.
func (r *recovered) fillVoids(from, to uint64) error {
	h := &r.control.header
	first := r.segments[0].number
	if need := int(h.number(to) - first + 1); need > r.options.quotaSegments() {
		return fmt.Errorf("outbox %s: global sequence numbers %d to %d are used elsewhere but lost here, and earlier records are still unread; "+
			"bridging the gap takes %d segments and QuotaBytes allows %d: raise it, or drain the outbox first", r.dir, from+1, to, need, r.options.quotaSegments())
	}
	if err := r.writeVoids(from, to); err != nil {
		return err
	}
	return r.control.publishSynced(to)
}

// writeVoids writes and syncs a void for each sequence number in (from, to].
func (r *recovered) writeVoids(from, to uint64) error {
	h := &r.control.header
	for g := from + 1; g <= to; g++ {
		s := r.segment(h.number(g))
		if s == nil {
			var err error
			if s, err = createSegment(r.dir, h, h.number(g), false); err != nil {
				return err
			}
			r.segments = append(r.segments, s)
		}
		void := []record.Record{{Header: record.Header{GlobalSeq: g, Flags: record.FlagLast}}}
		if err := s.put(r.dir, h.slot(g), void, []uint64{seal.Word(&void[0])}); err != nil {
			return err
		}
	}
	for n := h.number(from + 1); n <= h.number(to); n++ {
		if err := files.SyncMap(segmentPath(r.dir, n), r.segment(n).data); err != nil {
			return err
		}
	}
	return nil
}

package wal

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/directio"
)

// bufBytesKept limits the write buffer between groups. A larger buffer, grown by an
// unusually large group, is freed.
const bufBytesKept = 16 << 20

// bufBytesMin is the minimum size of the write buffer.
const bufBytesMin = 256 << 10

// StoreLog stores one entry, see StoreLogs.
func (w *WAL) StoreLog(log *raft.Log) error { return w.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries. They must follow the last entry without a gap (ErrGap),
// and each must fit into a segment (ErrTooLarge). An empty log can start at any index
// except 0.
//
// StoreLogs writes the entries as one group: one write, one fdatasync. It splits a
// group that is larger than a segment. When it returns nil, the entries are on disk.
// After an error, some of them may be stored. The log stays usable after a full disk
// (ENOSPC), but not after ErrPoisoned.
//
// The cache keeps references to Data and Extensions, so they must never be changed.
func (w *WAL) StoreLogs(logs []*raft.Log) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.usable(); err != nil {
		return err
	}
	if err := w.checkRun(logs); err != nil {
		return err
	}
	for len(logs) > 0 {
		n := w.fitting(logs)
		if n == 0 {
			if err := w.roll(logs[0].Index, w.firstOr(logs[0].Index)); err != nil {
				return err
			}
			continue
		}
		if err := w.appendGroup(logs[:n]); err != nil {
			return err
		}
		logs = logs[n:]
	}
	return nil
}

// checkRun checks all entries before any is written.
func (w *WAL) checkRun(logs []*raft.Log) error {
	for i, l := range logs {
		switch {
		case i == 0 && w.last == 0 && l.Index == 0:
			return fmt.Errorf("wal: %s: %w: index 0; indexes start at 1", w.dir, ErrGap)
		case i == 0 && w.last != 0 && l.Index != w.last+1:
			return fmt.Errorf("wal: %s: %w: entry %d after last entry %d", w.dir, ErrGap, l.Index, w.last)
		case i > 0 && l.Index != logs[i-1].Index+1:
			return fmt.Errorf("wal: %s: %w: entry %d after entry %d", w.dir, ErrGap, l.Index, logs[i-1].Index)
		}
		if n := int64(len(l.Data)) + int64(len(l.Extensions)); n > w.MaxEntryBytes() {
			return fmt.Errorf("wal: %s: %w: entry %d has %d bytes, a segment of %d bytes takes %d", w.dir, ErrTooLarge, l.Index, n, w.opts.SegmentBytes, w.MaxEntryBytes())
		}
	}
	return nil
}

// fitting returns how many of logs go into the active segment as the next group. It
// does not split a group that fits into one segment. Instead the rest of the active
// segment stays unused.
func (w *WAL) fitting(logs []*raft.Log) int {
	room := w.active().room()
	var need int64
	fit := 0
	for i, l := range logs {
		need += frameSize(int64(len(l.Extensions)), int64(len(l.Data)))
		if need <= room {
			fit = i + 1
		}
	}
	if fit < len(logs) && need <= w.opts.SegmentBytes-frameStart {
		return 0
	}
	return fit
}

// appendGroup writes logs, which fit, as one group to the active segment.
func (w *WAL) appendGroup(logs []*raft.Log) error {
	s := w.active()
	if s.header.firstIndex == 0 { // the log is empty: the group defines where it starts
		s.header.firstIndex, s.header.logStart = logs[0].Index, logs[0].Index
		s.headerDue = true
	}
	var size int64
	for _, l := range logs {
		size += frameSize(int64(len(l.Extensions)), int64(len(l.Data)))
	}
	w.beginGroup(s, size)
	start := len(w.buf)
	base := s.end - int64(start)
	w.offsets = w.offsets[:0]
	for i, l := range logs {
		w.offsets = append(w.offsets, uint32((base+int64(len(w.buf)))/frameAlign))
		h := headerOf(l)
		h.group = s.group + 1
		if i == len(logs)-1 {
			h.flags = flagGroupEnd
		}
		w.buf = appendFrame(w.buf, &h, l.Extensions, l.Data, s.header.salt)
	}
	end := base + int64(len(w.buf))
	last := logs[len(logs)-1]
	if err := w.writeGroup(s, marker{index: last.Index, term: last.Term, group: s.group + 1}); err != nil {
		return err
	}
	s.group++
	w.metrics.entries.Add(float64(len(logs)))
	w.publish(s, logs, end)
	return nil
}

// beginGroup empties the buffer and makes room for the group; frames is its size in bytes. Writes are whole pages, so
// the buffer starts with the header if that is due, and otherwise with the earlier frames in the group's first page.
func (w *WAL) beginGroup(s *segment, frames int64) {
	need := frames + frameHeaderSize + 2*frameStart
	if c := int64(cap(w.buf)); c < need || c > bufBytesKept && need <= bufBytesKept {
		w.buf = directio.Buffer(int(max(need, bufBytesMin)))
	}
	if s.headerDue {
		w.buf = append(w.buf[:0], zeroPage[:]...)
		s.header.put(w.buf)
		return
	}
	w.buf = append(w.buf[:0], s.tail...)
}

// writeGroup writes the buffer and syncs. It writes whole pages: the old bytes before
// the group, the marker and zeroes after it. Otherwise the kernel or the disk would have to read the
// pages first.
func (w *WAL) writeGroup(s *segment, m marker) error {
	at, head := s.end-int64(len(s.tail)), len(s.tail)+frameHeaderSize
	if s.headerDue {
		at, head = 0, frameStart
	}
	used := len(w.buf)
	rest := used % frameStart
	if at+int64(used)+frameHeaderSize <= s.header.fileBytes {
		m.committed = w.committed.Load()
		w.buf = m.append(w.buf, s.header.salt)
	}
	if n := len(w.buf) % frameStart; n != 0 {
		w.buf = append(w.buf, zeroPage[n:]...)
	}
	if err := s.out.replace(w.buf, at, head); err != nil {
		return w.fail(fmt.Sprintf("write of %d bytes at offset %d", len(w.buf), at), s.path, err)
	}
	began := time.Now()
	if err := s.out.file.SyncData(); err != nil {
		return w.fail("fdatasync", s.path, err)
	}
	s.tail = append(s.tail[:0], w.buf[used-rest:used]...)
	w.metrics.fsyncSeconds.Observe(time.Since(began).Seconds())
	w.metrics.bytesWritten.Add(float64(len(w.buf)))
	w.growth.Add(min(int64(len(w.buf)), zeroGroupBytes))
	w.metrics.groups.Inc()
	s.headerDue = false
	if s.fresh {
		s.fresh = false
		w.started(s)
	}
	return nil
}

// started runs once the header of s is on disk. It retires the dead segments and requests the next segment. Neither may
// happen earlier: after a crash, Open would restore the log without s.
func (w *WAL) started(s *segment) {
	w.recycler.retire(w.dead)
	w.dead = nil
	w.recycler.request(s.header.id + 1)
}

var zeroPage [frameStart]byte

// publish makes what is on disk visible to readers.
func (w *WAL) publish(s *segment, logs []*raft.Log, end int64) {
	w.mu.Lock()
	s.offsets = append(s.offsets, w.offsets...)
	s.end = end
	if w.last == 0 {
		w.first = logs[0].Index
	}
	w.last = logs[len(logs)-1].Index
	for _, l := range logs {
		w.cache.add(l)
	}
	w.mu.Unlock()
	w.publishGauges()
}

// roll makes the next prepared segment the active one. Its header seals the segment before it, and is written with its
// first group. first is the index of its first entry, logStart the index of the log's first entry.
func (w *WAL) roll(first, logStart uint64) error {
	next, err := w.recycler.next()
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attach(next, len(w.segs), first, logStart)
	return nil
}

// startSegment continues the log in a fresh segment.
func (w *WAL) startSegment() error {
	first := w.last + 1
	if w.last == 0 {
		first = 0
	}
	if err := w.roll(first, w.first); err != nil {
		return err
	}
	return w.writeHeader(w.active())
}

// attach makes next the active segment, after the first keep segments. It drops all later segments, and any empty ones
// just before next. The dropped segments are dead once next's header is on disk. The caller holds mu.
func (w *WAL) attach(next *segment, keep int, first, logStart uint64) {
	if n := len(w.segs); n > 0 {
		w.segs[n-1].closeOutput()
	}
	for keep > 0 && w.segs[keep-1].count() == 0 {
		keep--
	}
	w.dead = append(w.dead, w.segs[keep:]...)
	w.segs = append(slices.Clip(w.segs[:keep]), next)
	next.start(w.segs[:keep], first, logStart)
}

// firstOr returns the first index of the log, or index for an empty log.
func (w *WAL) firstOr(index uint64) uint64 {
	if w.last == 0 {
		return index
	}
	return w.first
}

// start fills in the header of a prepared segment, which the next write includes. The
// last of the segments before it must hold an entry.
func (s *segment) start(before []*segment, first, logStart uint64) {
	s.header.state, s.header.marked = stateStarted, true
	s.header.firstIndex, s.header.logStart = first, logStart
	s.header.previous, s.header.previousEnd = 0, 0
	if n := len(before); n > 0 {
		s.header.previous, s.header.previousEnd = before[n-1].header.id, before[n-1].end
	}
	s.headerDue, s.fresh = true, true
}

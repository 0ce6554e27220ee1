package wal

import (
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// DeleteRange deletes the entries from lowest to highest, both inclusive. The range
// must include the start of the log, its end, or both: the log cannot have a hole.
// When DeleteRange returns nil, the change is on disk, and a later Open finds no
// deleted entry.
func (w *WAL) DeleteRange(lowest, highest uint64) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.usable(); err != nil {
		return err
	}
	switch {
	case w.last == 0 || lowest > highest || highest < w.first || lowest > w.last:
		return nil
	case lowest <= w.first && highest >= w.last:
		return w.deleteAll()
	case lowest <= w.first:
		return w.deletePrefix(highest + 1)
	case highest >= w.last:
		return w.deleteSuffix(lowest)
	}
	return fmt.Errorf("wal: %s: delete %d to %d of %d to %d: the log can not have a hole", w.dir, lowest, highest, w.first, w.last)
}

// deletePrefix makes first the log's first entry. It records this as a frame in the
// active segment. Segments that hold no entry of the log any more are dead.
func (w *WAL) deletePrefix(first uint64) error {
	if w.active().room() < frameHeaderSize {
		if err := w.roll(w.last+1, first); err != nil {
			return err
		}
	}
	s := w.active()
	w.beginGroup(s, frameHeaderSize)
	h := frameHeader{index: first, group: s.group + 1, kind: frameLogStart, flags: flagGroupEnd}
	w.buf = appendFrame(w.buf, &h, nil, nil, s.header.salt)
	if err := w.writeGroup(s, marker{group: h.group}); err != nil {
		return err
	}
	s.group++
	w.mu.Lock()
	s.end += frameHeaderSize
	w.first = first
	w.cache.dropBelow(first)
	keep := w.find(first)
	dead := w.segs[:keep]
	w.segs = slices.Clone(w.segs[keep:])
	w.mu.Unlock()
	w.recycler.retire(dead)
	w.publishGauges()
	return nil
}

// deleteSuffix makes from-1 the log's last entry. The deleted frames stay in place. The
// header of a fresh segment says that the previous one ends before them, and the log
// continues there under another salt.
func (w *WAL) deleteSuffix(from uint64) error {
	next, err := w.recycler.next()
	if err != nil {
		return err
	}
	w.mu.Lock()
	at := w.find(from - 1)
	cut := w.segs[at]
	if n := from - cut.header.firstIndex; n < cut.count() {
		cut.end = int64(cut.offsets[n]) * frameAlign
		cut.offsets = slices.Clip(cut.offsets[:n])
	}
	w.last = from - 1
	w.cache.dropFrom(from)
	w.cache.shrink(w.opts.CacheBytes) // the replay is over: a leader replaces the log's end
	w.attach(next, at+1, from, w.first)
	w.mu.Unlock()
	if err := w.writeHeader(next); err != nil {
		return err
	}
	cut.shrink()
	w.publishGauges()
	return nil
}

// deleteAll empties the log. It continues at any index, in a fresh segment without a
// predecessor.
func (w *WAL) deleteAll() error {
	next, err := w.recycler.next()
	if err != nil {
		return err
	}
	w.mu.Lock()
	w.first, w.last = 0, 0
	w.cache.clear()
	w.cache.shrink(w.opts.CacheBytes)
	w.attach(next, 0, 0, 0)
	w.mu.Unlock()
	if err := w.writeHeader(next); err != nil {
		return err
	}
	w.publishGauges()
	return nil
}

// writeHeader writes and syncs the header of a segment that holds no frames.
func (w *WAL) writeHeader(s *segment) error {
	w.beginGroup(s, 0)
	return w.writeGroup(s, marker{})
}

// shrinkBytesMin is the minimum of free space that is worth giving back to the file
// system.
const shrinkBytesMin = 1 << 20

// shrink frees the disk space after the end of a segment that takes no more entries. It
// only saves space, so errors do not matter.
func (s *segment) shrink() {
	if fd := s.file.Fd(); fd != vfs.InvalidFd && s.room() >= shrinkBytesMin {
		_ = unix.Ftruncate(int(fd), s.end)
	}
}

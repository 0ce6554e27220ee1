package wal

import (
	"fmt"
	"slices"

	"github.com/cockroachdb/errors/oserror"
)

// recover restores the log from the directory, cleans up after a crash, and makes the
// result durable.
func (w *WAL) recover() error {
	v, err := surveyDir(w.fs, w.dir, w.cache.bytesMax, w.opts.ReplayFrom)
	if err != nil {
		return err
	}
	if t := v.tail; t.torn && w.opts.BeforeCut != nil {
		s := v.chain[len(v.chain)-1]
		cut := Cut{File: s.path, Offset: s.end, Bytes: t.end - s.end, Kept: v.last, Doubt: !t.ended, Index: t.lost.index, Term: t.lost.term}
		if err := w.opts.BeforeCut(cut); err != nil {
			return err
		}
	}
	if err := w.tidy(v); err != nil {
		return err
	}
	if len(v.chain) == 0 {
		return w.begin()
	}
	if err := w.adopt(v); err != nil {
		return err
	}
	if err := w.secure(v); err != nil {
		return err
	}
	w.recycler.request(w.active().header.id + 1)
	if v.tail.torn {
		return w.cutTorn(v)
	}
	return nil
}

// tidy passes files that do not belong to the log to the recycler, and deletes what an
// unfinished preparation left. It also recycles the prepared segment: a torn first
// write may have left frames in it, which a fresh salt invalidates.
func (w *WAL) tidy(v *survey) error {
	tmp := w.fs.PathJoin(w.dir, prepareName)
	if err := w.fs.Remove(tmp); err != nil && !oserror.IsNotExist(err) {
		return fmt.Errorf("wal: remove %s: %w", tmp, err)
	}
	for _, id := range v.ids {
		if !slices.ContainsFunc(v.chain, func(s *surveyed) bool { return s.id == id }) {
			w.recycler.keep(v.path(id))
		}
	}
	return nil
}

// begin starts a log that was never written to. Its directory may be new too, so begin
// makes the directory's own name durable.
func (w *WAL) begin() error {
	if err := w.syncNames(w.fs.PathDir(w.dir)); err != nil {
		return err
	}
	s, err := w.recycler.first()
	if err != nil {
		return err
	}
	w.attach(s, 0, 0, 0)
	return w.writeHeader(s)
}

func (w *WAL) adopt(v *survey) error {
	for _, found := range v.chain {
		f, err := w.fs.OpenReadWrite(found.path, categoryWAL)
		if err != nil {
			return fmt.Errorf("wal: open %s: %w", found.path, err)
		}
		w.segs = append(w.segs, &segment{
			header: found.header, path: found.path, file: f,
			group: found.group, offsets: found.offsets, end: found.end,
		})
	}
	w.first, w.last = v.logStart, v.last
	for i := range v.kept {
		w.cache.join(&v.kept[i])
	}
	w.cache.dropBelow(w.first)
	w.cache.dropFrom(w.last + 1)
	w.recovery = Recovery{Segments: len(v.chain), Committed: min(v.tail.committed, v.last)}
	w.committed.Store(w.recovery.Committed)
	if w.last != 0 {
		w.recovery.Entries = w.last - w.first + 1
		return nil
	}
	s := w.active() // the next entry defines where the log starts
	s.header.firstIndex, s.header.logStart = 0, 0
	return nil
}

// secure writes the newest segment's header and last group again, and syncs them. The
// process that wrote them may have died before its fdatasync returned, and after a
// failed fdatasync Linux shows the pages as if they were on disk. Earlier groups are
// safe, because each was synced before the next was written.
func (w *WAL) secure(v *survey) error {
	s, at := w.active(), v.chain[len(v.chain)-1].groupStart
	var err error
	if s.out, err = openOutput(w.fs, s.path); err != nil {
		return err
	}
	if err := s.readTail(); err != nil {
		return err
	}
	if !v.tail.torn { // an earlier release may have written the segment
		s.header.marked = true
		s.header.put(v.page)
		if s.room() >= frameHeaderSize {
			v.group = marker{group: s.group, committed: w.recovery.Committed, index: v.tail.last.index, term: v.tail.last.term}.append(v.group, s.header.salt)
		}
	}
	if err := writeAt(s.file, v.page, 0); err != nil {
		return fmt.Errorf("wal: write %s: %w", s.path, err)
	}
	if err := writeAt(s.file, v.group, at); err != nil {
		return fmt.Errorf("wal: write %s at offset %d: %w", s.path, at, err)
	}
	if err := s.file.SyncData(); err != nil {
		return w.fail("fdatasync", s.path, err)
	}
	return w.syncDir()
}

// cutTorn ends the newest segment after its last good frame and continues the log in a
// fresh one. In the old segment, remnants of the torn write would follow the new frames
// under the same salt.
func (w *WAL) cutTorn(v *survey) error {
	torn := w.active()
	w.recovery.TornFile, w.recovery.TornOffset = torn.path, torn.end
	w.recovery.TornBytesCut = v.tail.end - torn.end
	w.metrics.tornBytesCut.Add(float64(w.recovery.TornBytesCut))
	if err := w.startSegment(); err != nil {
		return err
	}
	if torn.count() > 0 { // otherwise the recycler has taken it
		torn.shrink()
	}
	return nil
}

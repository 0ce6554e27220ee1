package wal

import "fmt"

type scan struct {
	offsets  []uint32 // of entries, in units of frameAlign
	end      int64    // end of the last good frame
	next     uint64   // expected index of the next entry
	logStart uint64   // from the segment's frameLogStart frames; 0 for none

	group      uint32 // of the last good frame; 0 for none
	groupStart int64  // where that group starts
	complete   bool   // the last good frame ends its group

	laterKind frameKind // of the frame at end, if a later release wrote it; otherwise 0
}

// scanFrames reads the frames of l, which holds a segment from its first byte to the
// end of its possible frames. It stops at the first frame that is bad, out of order, or
// not of the expected group. So the frames from frameStart to scan.end are good and
// contiguous, and their indexes have no gap. It passes the entries to k, which may be
// nil.
func scanFrames(l *load, h *segmentHeader, k *cacheLoader) scan {
	s := scan{end: frameStart, groupStart: frameStart, next: h.firstIndex, complete: true}
	if h.firstIndex == 0 {
		return s // the header is written with the first group, so none was acknowledged
	}
	for s.step(l, h.salt, k) {
	}
	return s
}

// step reads the frame at s.end and reports whether it continues the scan.
func (s *scan) step(l *load, salt uint64, k *cacheLoader) bool {
	if !l.upTo(s.end + frameHeaderSize) {
		return false
	}
	b := l.buf[s.end:]
	if isLaterFrame(b, salt) {
		s.laterKind = frameKind(b[44])
		return false
	}
	f, ok := parseHeader(b, salt)
	if !ok || f.group != s.wantGroup() || !l.upTo(s.end+f.size()) || !bodyOK(b, &f, salt) {
		return false
	}
	switch f.kind {
	case frameEntry:
		if f.index != s.next {
			return false
		}
		s.offsets = append(s.offsets, uint32(s.end/frameAlign))
		s.next++
		k.take(b, &f)
	case frameLogStart:
		s.logStart = max(s.logStart, f.index)
	}
	if s.complete {
		s.groupStart = s.end
	}
	s.group, s.complete = f.group, f.flags&flagGroupEnd != 0
	s.end += f.size()
	return true
}

// wantGroup returns the group that the frame at s.end must belong to.
func (s *scan) wantGroup() uint32 {
	if s.complete {
		return s.group + 1
	}
	return s.group
}

// tail describes what follows the last good frame of the newest segment.
type tail struct {
	torn bool  // the last write did not reach the disk completely
	end  int64 // end of its last remnant

	ended      bool   // no write after the last good frame can have been completed
	last, lost marker // of the last good write, and of the torn one; zero if not found
	committed  uint64 // according to either
}

// classify decides whether the bytes after s.end are a torn write or damage. Each write is synced before the next, so
// only the last one can be torn. If a valid header of a later group follows the bad frame, the bad frame had been
// synced and was damaged afterwards. That header is proof enough, even if its own body is bad.
func (s *scan) classify(l *load, salt uint64) (tail, error) {
	t := tail{torn: !s.complete, end: s.end, ended: s.complete && s.end+frameHeaderSize > int64(len(l.buf))}
	for at := s.end; l.upTo(at + frameHeaderSize); {
		if mayBeMarker(l.buf[at:]) {
			if err := s.weigh(&t, l.buf, at, salt); err != nil {
				return t, err
			}
		}
		if !mayBeHeader(l.buf[at:]) {
			at += frameAlign
			continue
		}
		f, ok := parseHeader(l.buf[at:], salt)
		if !ok {
			at += frameAlign
			continue
		}
		if f.group > s.wantGroup() {
			return t, fmt.Errorf("no good frame, yet one of a later write (entry %d, write %d after %d) stands at offset %d", f.index, f.group, s.group, at)
		}
		t.torn, t.end = true, at+f.size()
		if l.upTo(t.end) && bodyOK(l.buf[at:], &f, salt) {
			at += f.size()
		} else {
			at += frameAlign
		}
	}
	return t, nil
}

// weigh adds to t what a marker at the offset shows.
func (s *scan) weigh(t *tail, segment []byte, at int64, salt uint64) error {
	m, ok := parseMarker(segment[at:], salt)
	switch {
	case !ok:
	case m.group > s.wantGroup():
		return fmt.Errorf("no good frame, yet a later write (%d after %d) ends at offset %d", m.group, s.group, at)
	case m.group == s.wantGroup():
		t.torn, t.end, t.lost = true, at, m
	case m.group == s.group && at == s.end:
		t.ended, t.last = true, m
	}
	t.committed = max(t.committed, m.committed)
	return nil
}

package wal

import "encoding/binary"

// Each write ends with a marker, and the next write replaces it. A marker right after the last good frame thus proves
// that no later write was completed. Without one, damage may have erased acknowledged frames.
//
// A marker has the size of a frame's header. It is left out if the segment has no room for it, because no frame can
// follow then. Its kind is 0, so readers that know no markers see unused space.
//
//	offset size  field
//	     0    4  CRC32C of bytes 4 to 47, started from the salt's low half
//	     4   12  zero
//	    16    8  index of the write's last entry; 0 if it has none
//	    24    8  term of that entry
//	    32    8  an index that was known to be committed
//	    40    4  group of the write; 0 before the first
//	    44    4  "\x00END"
type marker struct {
	index, term, committed uint64
	group                  uint32
}

const markerMagic = "\x00END"

func (m marker) append(dst []byte, salt uint64) []byte {
	dst = append(dst, zeroPage[:frameHeaderSize]...)
	b := dst[len(dst)-frameHeaderSize:]
	binary.LittleEndian.PutUint64(b[16:], m.index)
	binary.LittleEndian.PutUint64(b[24:], m.term)
	binary.LittleEndian.PutUint64(b[32:], m.committed)
	binary.LittleEndian.PutUint32(b[40:], m.group)
	copy(b[44:], markerMagic)
	binary.LittleEndian.PutUint32(b, headCRC(b, salt))
	return dst
}

func mayBeMarker(b []byte) bool { return string(b[44:frameHeaderSize]) == markerMagic }

func parseMarker(b []byte, salt uint64) (m marker, ok bool) {
	le := binary.LittleEndian
	if len(b) < frameHeaderSize || !mayBeMarker(b) || le.Uint32(b) != headCRC(b, salt) {
		return m, false
	}
	return marker{index: le.Uint64(b[16:]), term: le.Uint64(b[24:]), committed: le.Uint64(b[32:]), group: le.Uint32(b[40:])}, true
}

// NoteCommitted tells the log that the entries up to index are committed. The next write stores that; see
// Recovery.Committed.
func (w *WAL) NoteCommitted(index uint64) {
	if index > w.committed.Load() {
		w.committed.Store(index)
	}
}

// Cut describes an end of the log that Open is about to cut off.
type Cut struct {
	File          string
	Offset, Bytes int64
	// Kept is the index of the last entry that stays.
	Kept uint64
	// Doubt is set unless the write is known to be unfinished. Then it may have been acknowledged, and damaged later.
	Doubt bool
	// Index and Term are those of the last entry that is cut off, or 0 if they are unknown.
	Index, Term uint64
}

package outbox

import (
	"bytes"
	"hash/crc32"
	"runtime"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Offsets in a cursor's file.
const (
	noteOpenCount = 192
	noteSum       = 200 // length and checksum
	noteText      = 208
)

// NoteMax is the maximum length of a note, in bytes.
const NoteMax = pageBytes - noteText

// SetNote leaves a message for the writer with the given OpenCount, and replaces any earlier one. It
// keeps the first NoteMax bytes. The note is part of the cursor's file, so it can be written when the disk is full.
// One other goroutine may call SetNote while the reader is in use.
func (r *Reader) SetNote(openCount uint64, note []byte) {
	c := r.cursor
	note = note[:min(len(note), NoteMax)]
	if files.Put(c.file.Name(), c.data, noteText, note) == nil && c.put(noteSum, sumNote(note)) {
		c.put(noteOpenCount, openCount)
	}
}

// Note returns the reader's note for an OpenCount. It returns nil, at the cost of one load, if there is none, and also if
// the note is damaged or just being replaced.
func (v *CursorView) Note(openCount uint64) []byte {
	defer runtime.KeepAlive(v) // its cleanup unmaps the page
	if kernel.Word(v.page, noteOpenCount).Load() != openCount {
		return nil
	}
	sum := kernel.Word(v.page, noteSum).Load()
	note := bytes.Clone(v.page[noteText:][:min(uint32(sum), NoteMax)])
	if sumNote(note) != sum {
		return nil
	}
	return note
}

func sumNote(note []byte) uint64 {
	return uint64(len(note)) | uint64(crc32.Checksum(note, record.Castagnoli))<<32
}

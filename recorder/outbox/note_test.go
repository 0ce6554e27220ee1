package outbox

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestANoteIsForOneOpening(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	w, err := Open(dir, Options{Cluster: "test", SegmentRecords: 64, QuotaBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r, err := OpenReader(dir, "reader")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	v, err := ViewCursor(dir, "reader")
	if err != nil {
		t.Fatal(err)
	}
	if note := v.Note(1); note != nil {
		t.Errorf("a new cursor has the note %q", note)
	}
	for _, text := range []string{strings.Repeat("x", NoteMax+1), "short"} {
		r.SetNote(1, []byte(text))
		if got := string(v.Note(1)); got != text[:min(len(text), NoteMax)] || v.Note(2) != nil {
			t.Errorf("%d bytes come back as %d, and as %d for the next opening", len(text), len(got), len(v.Note(2)))
		}
	}
	for at := noteOpenCount; at < noteText+len("short"); at++ {
		r.cursor.data[at] ^= 0x80
		if note := v.Note(1); note != nil {
			t.Errorf("with byte %d flipped, the note is %q", at, note)
		}
		r.cursor.data[at] ^= 0x80
	}
}

package outbox

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

func TestIdentify(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	if _, err := Identify(dir); !errors.Is(err, ErrNotFound) {
		t.Errorf("without an outbox: %v", err)
	}
	for n, boot := range []string{"", "", "another", ""} {
		w, err := Open(dir, Options{Cluster: "test", SegmentRecords: 64, QuotaBytes: 1 << 20, BootID: boot})
		if err != nil {
			t.Fatal(err)
		}
		want := Identity{Cluster: "test", OpenCount: uint64(n + 1), ThisBoot: boot == ""}
		if id, err := Identify(dir); err != nil || id != want || id.OpenCount != w.OpenCount() {
			t.Errorf("opening %d: %+v, %v", n+1, id, err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// While a reader advances its cursor as fast as it can, neither a view nor a listing of the cursors sees the value go back.
func TestViewsOfAMovingCursor(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	if _, err := ViewCursor(dir, "r"); !errors.Is(err, ErrNotFound) {
		t.Errorf("without an outbox: %v", err)
	}
	w, err := Open(dir, Options{Cluster: "test", SegmentRecords: 1 << 16, Cursors: []string{"r"}})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	v, err := ViewCursor(dir, "r")
	if err != nil {
		t.Fatal(err)
	}
	r, err := OpenReader(dir, "r")
	if err != nil {
		t.Fatal(err)
	}
	const last = 100_000
	for range last {
		for !w.Reserve(1) {
		}
		w.Next()
		w.Commit()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for globalSeq := uint64(1); globalSeq <= last; globalSeq++ {
			r.SetCursor(globalSeq)
		}
	}()
	var seen, listed uint64
	for look := 0; seen < last; look++ {
		next := v.GlobalSeq()
		if next < seen || next > last {
			t.Fatalf("%d after %d", next, seen)
		}
		seen = next
		if look%20 > 0 {
			continue
		}
		list, err := ListCursors(dir)
		if err != nil {
			t.Fatal(err)
		}
		if next := list[0].GlobalSeq; next < listed || next > last {
			t.Fatalf("%d is listed after %d", next, listed)
		}
		listed = list[0].GlobalSeq
	}
	<-done
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

// A reader that opens during a writer's recovery sees the recovered outbox.
func TestReaderComesAmidARecovery(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	opened := func(start uint64) {
		w, err := Open(dir, Options{Cluster: "test", SegmentRecords: 64, QuotaBytes: 1 << 20, StartGlobalSeq: start})
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	opened(0)
	files.OnStep = func(s files.Step, path, _ string) error {
		if s == files.StepLock && filepath.Base(path) == cursorLockName {
			files.OnStep = nil
			opened(1000) // there is no backlog, so numbering jumps to 1000
		}
		return nil
	}
	defer func() { files.OnStep = nil }()
	r, err := OpenReader(dir, "r")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if r.Cursor() != 1000 {
		t.Errorf("the cursor is at %d", r.Cursor())
	}
}

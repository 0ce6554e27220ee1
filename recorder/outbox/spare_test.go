package outbox

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

func newSpare(t *testing.T, dir string) *Spare {
	t.Helper()
	o := small()
	o.Cursors = []string{"a", "b"}
	s, err := NewSpare(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestASpareBecomesTheOutbox(t *testing.T) {
	for _, boot := range []string{testBoot, "boot-2"} {
		dir := t.TempDir()
		newSpare(t, dir) // as a killed process leaves it
		s := newSpare(t, dir)
		if Is(dir) {
			t.Fatal("a spare counts as an outbox")
		}
		w, err := s.Open(Options{StartGlobalSeq: 1001, Cursors: []string{"a", "b", "new"}})
		if err != nil {
			t.Fatal(err)
		}
		publish(t, w, 50)
		publish(t, w, 60) // into a segment that was not prepared
		w.Close()
		if info, err := Inspect(dir); err != nil || len(info.Problems) > 0 {
			t.Fatalf("%+v, %v", info, err)
		}
		o := small()
		o.BootID = boot
		if got := open(t, dir, o).Published(); got != 1111 {
			t.Fatalf("%s: published %d", boot, got)
		}
		for _, name := range []string{"a", "new"} {
			if n := readAll(t, openReader(t, dir, name)); n != 110 {
				t.Errorf("%s: cursor %s read %d records", boot, name, n)
			}
		}
	}
}

// Opening a spare syncs the control page and the cursors before the rename: after a power failure, a cursor below the base would
// count as damage. It makes no other slow call.
func TestASpareIsSyncedBeforeItIsRenamed(t *testing.T) {
	dir := t.TempDir()
	s := newSpare(t, dir)
	var mu sync.Mutex
	var synced []string
	stepping(func() {
		if _, err := s.Open(Options{StartGlobalSeq: 7}); err == nil {
			t.Error("opened without a rename")
		}
	}, func(step files.Step, path, _ string) error {
		mu.Lock()
		defer mu.Unlock()
		switch step {
		case files.StepSyncMap:
			synced = append(synced, filepath.Base(path))
		case files.StepCreate, files.StepSync, files.StepSyncDir, files.StepAllocate:
			t.Errorf("%s of %s", step, path)
		case files.StepRename:
			return os.ErrPermission
		}
		return nil
	})
	if slices.Sort(synced); !slices.Equal(synced, []string{"control", "cursor-a", "cursor-b"}) {
		t.Errorf("synced %v", synced)
	}
	if Is(dir) || Is(dir+spareSuffix) {
		t.Error("something is left after the error")
	}
}

func TestASpareReplacesNoOutbox(t *testing.T) {
	dir := t.TempDir()
	publish(t, open(t, dir, small()), 5)
	if _, err := newSpare(t, dir).Open(Options{StartGlobalSeq: 100}); err == nil {
		t.Error("no error")
	}
	if n := readAll(t, openReader(t, dir, "a")); n != 5 {
		t.Errorf("%d records are left", n)
	}
}

package up

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/updir"
)

func TestNoWriterBeginsASecondHistoryInTheDirectory(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	refuses := func(engine, want string) {
		t.Helper()
		w, err := writer.Open(t.Context(), writer.Options{Dir: dir, Engine: engine})
		if err == nil {
			w.Close()
		}
		if !errors.Is(err, writer.ErrConflict) || !strings.Contains(err.Error(), want) {
			t.Fatalf("engine %q: got %v, want %s", engine, err, want)
		}
	}
	u := startUp(t, dir, "--engine spot --instrument A=1")
	u.trade("spot", 1, "A", stored)
	refuses("spot", "up runs in")
	refuses("other", "up runs in")
	u.endsWith(noError)
	refuses("spot", filepath.Join(dir, "spot"))
	refuses("", filepath.Join(dir, "spot"))
	if updir.MayHaveRecords(dir) {
		t.Error("a refused writer has left a store")
	}
	w := must(writer.Open(t.Context(), writer.Options{Dir: filepath.Join(dir, "spot"), Engine: "spot"}))
	defer w.Close()
	if w.Sequence() != 1 {
		t.Errorf("in the engine's own directory, a writer goes on after %d", w.Sequence())
	}
}

func TestAStoppedUpLeavesOnlyWhatCanBeCopied(t *testing.T) {
	long.Scenario(t)
	dir := t.TempDir()
	u := startUp(t, dir, "--engine spot --instrument A=1")
	u.trade("spot", 1, "A", stored)
	u.endsWith(noError)
	must(0, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !entry.Type().IsRegular() {
			t.Errorf("%s has the type %v", path, entry.Type())
		}
		return err
	}))
}

func TestTheAdviceStartsAnEngineWithoutAName(t *testing.T) {
	long.Scenario(t)
	dir := must(filepath.EvalSymlinks(t.TempDir()))
	u := startUp(t, dir, "--engine spot --instrument A=1")
	u.endsWith(noError)
	must(0, must(writer.Open(t.Context(), writer.Options{Dir: dir, IsOfUp: true})).Close())
	startUp(t, dir, "").endsWith(noError) // lists the nameless engine

	obstacle := filepath.Join(dir, "embedded.sock")
	must(0, os.WriteFile(obstacle, nil, 0o600))
	u = startUp(t, dir, "")
	if said := strings.Join(u.Missing, "\n") + "\n"; !strings.Contains(said, "with: countinghouse up --dir "+dir+"\n") {
		t.Fatalf("it says: %s", said)
	}
	must(0, os.Remove(obstacle))
	startUp(t, dir, "").endsWith(noError)
	must(askName(t.Context(), dir))
	startUp(t, dir, "").endsWith("runs there already")
	u.endsWith(noError)
}

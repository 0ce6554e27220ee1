package up

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAnImportWaitsWhileUpCompletesItsLake(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "history")
	must(0, os.Mkdir(dir, 0o700))
	completing := must(lockDirectory(dir))
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := lockImports(cancelled, dir, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("beside up, an import gets %v", err)
	}
	must(0, completing.Close())
	defer must(lockImports(cancelled, dir, nil)).Close()
	if err := new(up).completeImports(t.Context(), nil, dir); !errors.Is(err, errBusy) {
		t.Errorf("beside an import, up gets %v", err)
	}
}

func TestAnImportFindsItsEntryUnderAnyName(t *testing.T) {
	for entries, want := range map[string]struct{ isListed, isRefused bool }{
		"{name: history, lake: history/lake}":                            {isListed: true},
		"{name: past, lake: history/lake}":                               {isListed: true},
		"{name: history, lake: other}, {name: past, lake: history/lake}": {isListed: true},
		"{name: history, lake: other}":                                   {isRefused: true},
		"{name: past, lake: other}":                                      {},
	} {
		dir := t.TempDir()
		view := filepath.Join(dir, "clusters.yaml")
		if err := os.WriteFile(view, []byte("clusters: ["+entries+"]"), 0o600); err != nil {
			t.Fatal(err)
		}
		isListed, err := isLakeListed(filepath.Join(dir, "history"))
		if isListed != want.isListed || (err != nil) != want.isRefused {
			t.Errorf("%s: got %v, %v", entries, isListed, err)
		}
	}
}

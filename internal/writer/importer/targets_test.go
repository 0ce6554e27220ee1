package importer

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAnImportFindsItsEntryUnderAnyName(t *testing.T) {
	for entries, want := range map[string]struct{ isListed, isRefused bool }{
		"{name: history, lake: history/lake}":                            {isListed: true},
		"{name: past, lake: history/lake}":                               {isListed: true},
		"{name: history, lake: other}, {name: past, lake: history/lake}": {isListed: true},
		"{name: history, lake: other}":                                   {isRefused: true},
		"{name: past, lake: other}":                                      {},
	} {
		j := job{flags: &flags{dir: t.TempDir(), engine: "history"}}
		view := filepath.Join(j.dir, "clusters.yaml")
		if err := os.WriteFile(view, []byte("clusters: ["+entries+"]"), 0o600); err != nil {
			t.Fatal(err)
		}
		isListed, err := j.isListedIn(view)
		if isListed != want.isListed || (err != nil) != want.isRefused {
			t.Errorf("%s: got %v, %v", entries, isListed, err)
		}
	}
}

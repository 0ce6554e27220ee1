package outbox

import (
	"os"
	"path/filepath"
	"testing"
)

// A volume that is mounted again keeps the boot id, and has any older version of each page.
func TestAnOutboxIsWholeOnlyOnEvidence(t *testing.T) {
	defer func(was string) { witnessDir = was }(witnessDir)
	witnessDir = t.TempDir()
	dir, o := filepath.Join(t.TempDir(), "outbox"), wide()
	o.BootID = ""
	w := open(t, dir, o)
	publish(t, w, 40)
	early := capture(t, dir)
	publish(t, w, 10)
	killed, memory := capture(t, dir), capture(t, witnessDir)
	must(t, w.Close())
	stopped := capture(t, dir)
	if left := capture(t, witnessDir); len(memory) != 1 || len(left) != 0 {
		t.Fatalf("%d witnesses while it runs, and %d after its stop", len(memory), len(left))
	}
	for name, c := range map[string]struct {
		disk, memory image
		tears        uint64
		published    uint64
		isWhole      bool
	}{
		"killed":                     {killed, memory, 0, 50, true},
		"stopped":                    {stopped, nil, 0, 50, true},
		"killed, in a new container": {killed, nil, 0, 50, false},
		"all pages are older":        {early, memory, 0, 40, false},
		"only the counter is new":    {killed, memory, 45, 40, false},
	} {
		t.Run(name, func(t *testing.T) {
			c.disk.restore(t, dir)
			c.memory.restore(t, witnessDir)
			must(t, os.MkdirAll(witnessDir, 0o700))
			if c.tears != 0 {
				tear(t, dir, c.tears, 0, 64)
			}
			if end, isExact := End(dir); isExact && end != 50 || c.isWhole && !isExact {
				t.Errorf("it ends at %d; exactly: %t", end, isExact)
			}
			told := false
			o.BootChanged = func() error { told = true; return nil }
			if w := open(t, dir, o); w.Published() != c.published || told == c.isWhole || w.Recovery().BootChanged != told {
				t.Errorf("told of a possible loss: %t; %+v", told, w.Recovery())
			}
		})
	}
}

package loss

import (
	"os"
	"path/filepath"
	"testing"
)

// Outboxes with lost records do not fill the disk.
func TestOldLostOutboxesAreRemoved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox[a]")
	for _, at := range []string{"20260103T", "20260101T", "20260102T"} {
		if err := os.MkdirAll(filepath.Join(dir+".lost-"+at, "more"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := Prune(dir); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Dir(dir) + "/*")
	if err != nil || len(left) != kept || left[0] != dir+".lost-20260102T" {
		t.Errorf("left: %v, %v", left, err)
	}
}

package dirwatch

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestAWatchFollowsTheName(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	w := New(dir, time.Hour)
	defer w.Close()
	fires := func(what string, do func() error) {
		t.Helper()
		next := w.Next()
		if err := do(); err != nil {
			t.Fatal(err)
		}
		select {
		case <-next:
		case <-time.After(time.Minute):
			t.Fatalf("%s: the watch did not fire", what)
		}
	}
	file := filepath.Join(dir, "file")
	for range 2 {
		other := t.TempDir()
		fires("the directory appears", func() error { return os.Rename(other, dir) })
		fires("a file is written", func() error { return os.WriteFile(file, nil, 0o644) })
		fires("the directory goes", func() error { return os.Rename(dir, other) })
	}
}

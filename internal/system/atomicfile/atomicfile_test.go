package atomicfile

import (
	"os"
	"path/filepath"
	"testing"
)

// A reader sees the old content or the new one, and never a part.
func TestReadersSeeWholeFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	content := [2][]byte{make([]byte, 100_000), make([]byte, 200_000)}
	if err := Write(path, content[0]); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			err = Write(path, content[i%2])
		}
		done <- err
	}()
	for reads := 0; ; reads++ {
		b, err := os.ReadFile(path)
		if err != nil || len(b) != len(content[0]) && len(b) != len(content[1]) {
			t.Fatalf("%d bytes, %v", len(b), err)
		}
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d reads", reads)
			return
		default:
		}
	}
}

// A failed replacement leaves no temporary file behind.
func TestNothingIsLeftBehind(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if err := os.MkdirAll(filepath.Join(path, "in the way"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, []byte("x")); err == nil {
		t.Error("a directory was replaced")
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 1 {
		t.Errorf("%v, %v", names, err)
	}
}

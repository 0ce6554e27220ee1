package subscriber

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHold(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	if _, err := TakeHold(dir); err == nil {
		t.Error("held without a directory")
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	h, err := TakeHold(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := TakeHold(dir); !errors.Is(err, ErrSubscribed) || !strings.Contains(err.Error(), fmt.Sprint("process ", os.Getpid())) {
		t.Errorf("held twice: %v", err)
	}
	if !h.Valid() {
		t.Error("not valid")
	}
	if err := os.Rename(dir, dir+".moved"); err != nil {
		t.Fatal(err)
	}
	if h.Valid() {
		t.Error("valid without its directory")
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	other, err := TakeHold(dir)
	if err != nil || h.Valid() || !other.Valid() {
		t.Errorf("another directory: %v", err)
	}
	if err := errors.Join(h.Close(), other.Close()); err != nil {
		t.Error(err)
	}
}

package datadir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestOtherUsersCannotOpenTheLock(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	dir := t.TempDir()
	lock, err := Lock(vfs.Default, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if info, err := os.Stat(filepath.Join(dir, LockFile)); err != nil || info.Mode() != 0o640 {
		t.Errorf("%+v, %v", info, err)
	}
}

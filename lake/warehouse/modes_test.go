package warehouse

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
)

func TestOnlyItsOwnerAndGroupReadALake(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	dir := filepath.Join(t.TempDir(), "lake")
	l := open(t, dir)
	appendTrade(t, l, 1)
	must(t, l.PutCheckpoint(t.Context(), 1, []byte("state")))
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		must(t, err)
		info, err := d.Info()
		must(t, err)
		if mode := info.Mode(); mode&0o007 != 0 || mode&0o040 == 0 {
			t.Errorf("%s has the mode %v", path, mode)
		}
		return nil
	}))
}

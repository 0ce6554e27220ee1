package snapshots

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// overtakenFS calls meanwhile once, after it has read a directory.
type overtakenFS struct {
	vfs.FS
	meanwhile func()
}

func (fs *overtakenFS) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	if do := fs.meanwhile; do != nil {
		fs.meanwhile = nil
		do()
	}
	return names, err
}

func TestListFindsTheSuccessorOfAReapedSnapshot(t *testing.T) {
	fs := &overtakenFS{FS: vfs.NewMem()}
	s, shard := openTest(t, fs, time.Now), tabled(t, fs.FS)
	id := take(t, s, shard, 100)
	fs.meanwhile = func() { id = take(t, s, shard, 101) }
	if all, err := s.List(); err != nil || len(all) != 1 || all[0].Index != 101 {
		t.Fatalf("got %v, %v; want the snapshot at 101", all, err)
	}
	if err := fs.Remove(s.path(id, metaFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.List(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a snapshot without its %s: %v", metaFile, err)
	}
}

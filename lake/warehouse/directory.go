package warehouse

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/countinghouse/countinghouse/internal/atomicfile"
)

// syncedFS is the local file system. The library does not sync the manifests that it writes, so after a power failure
// the metadata, which is synced, would name empty files.
type syncedFS struct{ iceio.LocalFS }

// Create returns a file that Close syncs, with its name.
func (syncedFS) Create(name string) (iceio.FileWriter, error) {
	u, err := url.Parse(name)
	if err != nil {
		return nil, err
	}
	if err := makeDir(filepath.Dir(u.Path)); err != nil {
		return nil, err
	}
	f, err := os.Create(u.Path)
	if err != nil {
		return nil, err
	}
	return syncedFile{f}, nil
}

type syncedFile struct{ *os.File }

func (f syncedFile) Close() error {
	return errors.Join(f.Sync(), f.File.Close(), atomicfile.SyncDir(filepath.Dir(f.Name())))
}

// makeDir is os.MkdirAll, but the new directories are durable.
func makeDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(dir)
	if err := makeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return atomicfile.SyncDir(parent)
}

// createLinked gives a file its name only when all of its content is on disk.
func createLinked(path string, content []byte) error {
	dir := filepath.Dir(path)
	if err := makeDir(dir); err != nil {
		return err
	}
	tmp, err := os.CreateTemp(dir, ".new-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	_, err = tmp.Write(content)
	if err = errors.Join(err, tmp.Chmod(0o644), tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if err := os.Link(tmp.Name(), path); err != nil {
		return err // wraps fs.ErrExist
	}
	return atomicfile.SyncDir(dir)
}

package warehouse

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// syncedFS is the local file system. The library does not sync the manifests that it writes, so after a power failure
// the metadata, which is synced, would name empty files.
type syncedFS struct{ iceio.LocalFS }

func pathOf(name string) (string, error) {
	path, local := LocalPath(name)
	if !local {
		return "", fmt.Errorf("%s is not on this machine", name)
	}
	return path, nil
}

// Create returns a file that Close syncs, with its name.
func (syncedFS) Create(name string) (iceio.FileWriter, error) {
	path, err := pathOf(name)
	if err != nil {
		return nil, err
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return nil, err
	}
	f, err := os.Create(path)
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

// createNew gives a file its name only when all of its content is on disk.
func (syncedFS) createNew(name string, content []byte) error {
	path, err := pathOf(name)
	if err != nil {
		return err
	}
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

func (s syncedFS) stream(name string) (io.ReadCloser, error) { return s.Open(name) }

func (s syncedFS) list(dir, prefix string) (names []string, err error) {
	entries, err := s.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// WalkDir leaves out what is removed during the walk, such as the manifests of a rejected commit.
func (s syncedFS) WalkDir(root string, visit fs.WalkDirFunc) error {
	return s.LocalFS.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return visit(path, fs.FileInfoToDirEntry(info), err)
	})
}

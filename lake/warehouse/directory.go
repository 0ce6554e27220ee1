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

// Other users of the machine have no access to a lake. Its group may read it: query engines, and pods with an fsGroup.
const dirMode, fileMode = 0o750, 0o640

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

// Open checks a manifest or a manifest list that has a checksum, which may be that of another file.
func (s syncedFS) Open(name string) (iceio.File, error) {
	if !strings.HasSuffix(name, ".avro") {
		return s.LocalFS.Open(name)
	}
	return openChecked(s, name)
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
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return nil, err
	}
	return syncedFile{f}, nil
}

// WriteFile is for hints, whose loss does no harm: it does not sync.
func (syncedFS) WriteFile(name string, content []byte) error {
	path, err := pathOf(name)
	if err != nil {
		return err
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	return os.WriteFile(path, content, fileMode)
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
	if err := os.Mkdir(dir, dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return atomicfile.SyncDir(parent)
}

// createNew gives a file its name only when all of its content is on disk.
func (s syncedFS) createNew(name string, content []byte) error {
	path, err := pathOf(name)
	if err != nil {
		return err
	}
	tmp, err := createTemp(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	defer tmp.Close() // createFrom syncs it
	if _, err := tmp.Write(content); err != nil {
		return err
	}
	return s.createFrom(name, tmp)
}

func (syncedFS) temporary(dir string) (*os.File, error) {
	path, err := pathOf(dir)
	if err != nil {
		return nil, err
	}
	return createTemp(path)
}

func createTemp(dir string) (*os.File, error) {
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	return os.CreateTemp(dir, ".new-*")
}

func (syncedFS) createFrom(name string, content *os.File) error {
	path, err := pathOf(name)
	if err != nil {
		return err
	}
	dir := filepath.Dir(path)
	if err := errors.Join(content.Chmod(fileMode), content.Sync(), makeDir(dir)); err != nil {
		return err
	}
	if err := os.Link(content.Name(), path); err != nil {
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

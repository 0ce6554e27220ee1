package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/aws/aws-sdk-go-v2/aws"
)

// files is the storage of a lake. The context of open bounds every operation on the file
// system that open returns.
type files struct {
	root  string            // see Location; without a slash at the end
	props map[string]string // for Iceberg's package io
	aws   *aws.Config       // nil for a directory
	keys  *vendedKeys
	// original is the root that the metadata names, in a copy from Lake.Repairable.
	original string
}

// checkDir returns an error if the location of a lake names something other than a directory
// that may be read. The directory may be missing.
func checkDir(root string) error {
	path, local := LocalPath(root)
	if !local {
		return nil
	}
	dir, err := os.Open(path)
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%s: a part of this path is a file: name a directory", path)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	defer dir.Close()
	if _, err := dir.Readdirnames(1); errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s is a file: name a directory", path)
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// MakeRoot creates a local lake's directory, and checks that files can be created there.
func (l *Lake) MakeRoot() error {
	path, local := LocalPath(l.root)
	if !local {
		return nil
	}
	if err := makeDir(path); err != nil {
		return err
	}
	f, err := os.CreateTemp(path, ".new-*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func (f *files) open(ctx context.Context) fullIO {
	if f.original != "" {
		return redirectedFS{f.storage(ctx), f.root}
	}
	return f.storage(ctx)
}

func (f *files) storage(ctx context.Context) fullIO {
	if f.aws == nil {
		return syncedFS{}
	}
	return f.bucket(ctx)
}

// fullIO is implemented by both file systems.
type fullIO interface {
	iceio.WriteFileIO
	iceio.ReadFileIO
	iceio.ListableIO
	iceio.StatIO
	// list returns the names of a directory's files that begin with a prefix.
	list(dir, prefix string) ([]string, error)
	// createNew writes a file only if none of that name exists. Otherwise the error wraps
	// fs.ErrExist. After any other error the file may exist, or may still appear.
	createNew(name string, content []byte) error
	// temporary creates a file on this machine, for createFrom in or below a directory.
	temporary(dir string) (*os.File, error)
	// createFrom stores such a file under a name that is unique.
	createFrom(name string, content *os.File) error
	// stream opens a file to be read once.
	stream(name string) (io.ReadCloser, error)
}

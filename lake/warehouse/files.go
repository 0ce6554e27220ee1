package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	iceio "github.com/apache/iceberg-go/io"
	"github.com/aws/aws-sdk-go-v2/aws"
)

// files is the storage of a lake. The context of open bounds every operation on the file
// system that open returns.
type files struct {
	root  string            // file:///… or s3://…, without a slash at the end
	props map[string]string // for Iceberg's package io
	aws   *aws.Config       // nil for a directory
}

// Location turns user input into the URL of a lake. Users may give a directory by its
// path.
func Location(s string) (string, error) {
	u, err := url.Parse(s)
	switch {
	case s == "":
		return "", errors.New("no lake is named: use a directory or s3://BUCKET/PREFIX")
	case err == nil && u.Scheme == "s3" && u.Host != "":
		return "s3" + strings.TrimRight(s[len("s3"):], "/"), nil // the scheme may be in capitals
	case err == nil && u.Scheme == "file" && u.Host == "":
		s = u.Path
	case strings.Contains(s, "://"):
		return "", fmt.Errorf("lake %q: use a directory or s3://BUCKET/PREFIX", s)
	}
	dir, err := filepath.Abs(s)
	if err != nil {
		return "", err
	}
	if i := strings.IndexAny(dir, "*?["); i >= 0 {
		return "", fmt.Errorf("lake %s: use a directory without a %q in its path: engines take it for a pattern", dir, dir[i])
	}
	return (&url.URL{Scheme: "file", Path: dir}).String(), nil
}

// checkDir returns an error if the URL of a lake names something other than a directory
// that may be read. The directory may be missing.
func checkDir(root string) error {
	u, err := url.Parse(root)
	if err != nil || u.Scheme != "file" {
		return err
	}
	dir, err := os.Open(u.Path)
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%s: a part of this path is a file: name a directory", u.Path)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	defer dir.Close()
	if _, err := dir.Readdirnames(1); errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s is a file: name a directory", u.Path)
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// MakeRoot creates a local lake's directory, and checks that files can be created there.
func (l *Lake) MakeRoot() error {
	u, err := url.Parse(l.root)
	if err != nil || u.Scheme != "file" {
		return err
	}
	if err := makeDir(u.Path); err != nil {
		return err
	}
	f, err := os.CreateTemp(u.Path, ".new-*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func (f *files) open(ctx context.Context) fullIO {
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
	// stream opens a file to be read once.
	stream(name string) (io.ReadCloser, error)
}

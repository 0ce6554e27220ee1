// Package atomicfile replaces files atomically.
package atomicfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// FS is what Replace needs of a file system. Storage nodes and the outbox bring their own, so that their crash tests can
// intercept every call.
type FS interface {
	// Create creates a file. It truncates or refuses one that exists.
	Create(path string) (File, error)
	Rename(from, to string) error
	Remove(path string) error
	// SyncDir makes the names in a directory durable.
	SyncDir(dir string) error
}

// File is a file that is open for writing.
type File interface {
	io.WriteCloser
	Sync() error
}

// Replace replaces the file at path, atomically and durably, with what write writes. After any crash, the file has either
// its old or its new content, and temporary, a path in the same directory, may be left over.
func Replace(fs FS, path, temporary string, write func(io.Writer) error) error {
	if err := Create(fs, temporary, write); err != nil {
		return err
	}
	if err := fs.Rename(temporary, path); err != nil {
		_ = fs.Remove(temporary)
		return fmt.Errorf("file %s: rename: %w", path, err)
	}
	return fs.SyncDir(filepath.Dir(path))
}

// Create creates a file with what write writes, and syncs it. It does not make the file's name durable. After an error it
// removes the file, which frees the space on a full disk.
func Create(fs FS, path string, write func(io.Writer) error) error {
	f, err := fs.Create(path)
	if err != nil {
		return fmt.Errorf("file %s: create: %w", path, err)
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fs.Remove(path)
		return fmt.Errorf("file %s: write: %w", path, err)
	}
	return nil
}

// Bytes returns a function that writes content, for Replace and Create.
func Bytes(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := bytes.NewReader(content).WriteTo(w) // which detects a short write
		return err
	}
}

// Write is Replace on the operating system's files.
func Write(path string, content []byte) error { return WriteFrom(path, Bytes(content)) }

// WriteFrom is Write with the content that write writes.
func WriteFrom(path string, write func(io.Writer) error) error {
	return Replace(osFS{}, path, path+".tmp", write)
}

type osFS struct{}

func (osFS) Create(path string) (File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
}
func (osFS) Rename(from, to string) error { return os.Rename(from, to) }
func (osFS) Remove(path string) error     { return os.Remove(path) }
func (osFS) SyncDir(dir string) error     { return SyncDir(dir) }

// WriteUnsynced is Write without syncs, for a file that is irrelevant after a machine crash.
func WriteUnsynced(path string, content []byte, mode os.FileMode) error {
	if err := os.WriteFile(path+".tmp", content, mode); err != nil {
		_ = os.Remove(path + ".tmp")
		return err
	}
	return os.Rename(path+".tmp", path)
}

// SyncDir makes the names in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return nil
}

// Unchanged reports whether a file is the same, and was not written, between two calls of
// os.Stat. It returns false if a or b is nil.
func Unchanged(a, b os.FileInfo) bool {
	return a != nil && b != nil && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

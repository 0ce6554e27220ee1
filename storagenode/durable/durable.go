// Package durable writes and reads a storage node's small files on a vfs.FS, and tells a failed sync from other errors.
package durable

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
)

const checksumBufferBytes = 128 << 10

// TempSuffix ends the name of a file that is still being written.
const TempSuffix = ".tmp"

// DirMode is the mode of the directories that a node creates. It keeps other users from the records.
const DirMode = 0o750

// ErrSyncFailed means that an fsync failed. What the disk holds is then unknown, and a
// later successful fsync proves nothing.
var ErrSyncFailed = errors.New("sync failed, what the disk holds is unknown")

// ReplaceFile is atomicfile.Replace on fs. The error of a failed sync wraps ErrSyncFailed.
func ReplaceFile(fs vfs.FS, path string, content []byte) error {
	return atomicfile.Replace(syncingFS{fs}, path, path+TempSuffix, cloned(content))
}

// WriteFile is atomicfile.Create on fs. The error of a failed sync wraps ErrSyncFailed.
func WriteFile(fs vfs.FS, path string, content []byte) error {
	return atomicfile.Create(syncingFS{fs}, path, cloned(content))
}

// cloned writes a copy of content, because a vfs.File may change what it is given.
func cloned(content []byte) func(io.Writer) error { return atomicfile.Bytes(slices.Clone(content)) }

// syncingFS is an atomicfile.FS that marks failed syncs.
type syncingFS struct{ vfs.FS }

func (s syncingFS) SyncDir(dir string) error { return SyncDir(s.FS, dir) }

func (s syncingFS) Create(path string) (atomicfile.File, error) {
	f, err := s.FS.Create(path, vfs.WriteCategoryUnspecified)
	return syncingFile{f}, err
}

type syncingFile struct{ vfs.File }

func (f syncingFile) Sync() error {
	if err := f.File.Sync(); err != nil {
		return fmt.Errorf("%w: %w", ErrSyncFailed, err)
	}
	return nil
}

// MakeDir creates dir, whose parent must exist, and makes its name durable.
func MakeDir(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir, DirMode); err != nil {
		return fmt.Errorf("directory %s: make: %w", dir, err)
	}
	return SyncDir(fs, fs.PathDir(dir))
}

// SyncDir makes the names in dir durable. Its errors match ErrSyncFailed: after a
// crash, a renamed file may have its old or its new name.
func SyncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("directory %s: open: %w: %w", dir, ErrSyncFailed, err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("directory %s: %w: %w", dir, ErrSyncFailed, err)
	}
	return nil
}

// IsUnreadable reports whether the error of a read means a bad sector, or damage that the file system has found.
func IsUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, syscall.ENODATA) || errors.Is(err, syscall.EILSEQ)
}

// ReadFile returns the content of a file. It reports an unreadable file, or one of more than maxBytes, as corrupt.
func ReadFile(fs vfs.FS, path string, maxBytes int64) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, fmt.Errorf("file %s: open: %w", path, err)
	}
	b, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if IsUnreadable(err) {
		err = fmt.Errorf("%w: %w", record.ErrCorrupt, err)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("file %s: read: %w", path, err)
	}
	if int64(len(b)) > maxBytes {
		return nil, fmt.Errorf("file %s: %w: more than %d bytes", path, record.ErrCorrupt, maxBytes)
	}
	return b, nil
}

// Checksum returns the size in bytes and the CRC32C of a file.
func Checksum(fs vfs.FS, path string) (size int64, crc uint32, err error) {
	f, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return 0, 0, fmt.Errorf("file %s: open: %w", path, err)
	}
	sum := crc32.New(record.Castagnoli)
	size, err = io.CopyBuffer(sum, struct{ io.Reader }{f}, make([]byte, checksumBufferBytes))
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, 0, fmt.Errorf("file %s: read: %w", path, err)
	}
	return size, sum.Sum32(), nil
}

package files

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// Step names an operation whose order matters for recovery: a store to mapped memory, or a file system call.
type Step string

// The steps.
const (
	// Stores to mapped memory.
	StepRecord      Step = "store of a record"
	StepLast        Step = "store of a last record's flag"
	StepCheck       Step = "store of a check word"
	StepPublish     Step = "store of the published counter"
	StepCursor      Step = "store of a cursor's value"
	StepCursorCheck Step = "store of a cursor's check word"
	StepHeader      Step = "store of a header"
	StepClear       Step = "clearing of slots"

	// Calls of the file system.
	StepMkdir    Step = "mkdir"
	StepOpen     Step = "open"
	StepCreate   Step = "create"
	StepStat     Step = "stat"
	StepRead     Step = "read"
	StepReadDir  Step = "read directory"
	StepWrite    Step = "write"
	StepTruncate Step = "truncate"
	StepAllocate Step = "fallocate"
	StepMap      Step = "mmap"
	StepPrefault Step = "madvise"
	StepSyncMap  Step = "msync"
	StepSync     Step = "fsync"
	StepSyncDir  Step = "sync directory"
	StepRename   Step = "rename"
	StepRemove   Step = "remove"
	StepLock     Step = "flock"
)

// OnStep is a hook for tests, called before every step. Set it only while the package is not in use. If it returns an
// error, the file system call fails with that error and is not made. to is the target of a rename.
var OnStep func(s Step, path, to string) error

// Storing precedes a store to mapped memory. It is inlined, and costs the trading path one predictable branch.
func Storing(s Step) {
	if OnStep != nil {
		_ = OnStep(s, "", "")
	}
}

// calling precedes a call of the file system.
func calling(s Step, path string) error {
	if OnStep == nil {
		return nil
	}
	return asPathError(s, path, OnStep(s, path, ""))
}

func asPathError(s Step, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: string(s), Path: path, Err: err}
}

// Open is os.OpenFile.
func Open(path string, flag int) (*os.File, error) {
	s := StepOpen
	if flag&os.O_CREATE != 0 {
		s = StepCreate
	}
	if err := calling(s, path); err != nil {
		return nil, err
	}
	return os.OpenFile(path, flag, 0o640)
}

// Stat returns the error of os.Stat.
func Stat(path string) error {
	if err := calling(StepStat, path); err != nil {
		return err
	}
	_, err := os.Stat(path)
	return err
}

// Rename is os.Rename.
func Rename(from, to string) error {
	if OnStep != nil {
		if err := OnStep(StepRename, from, to); err != nil {
			return asPathError(StepRename, from, err)
		}
	}
	return os.Rename(from, to)
}

// Remove is os.Remove.
func Remove(path string) error {
	if err := calling(StepRemove, path); err != nil {
		return err
	}
	return os.Remove(path)
}

// ReadDir is os.ReadDir.
func ReadDir(dir string) ([]os.DirEntry, error) {
	if err := calling(StepReadDir, dir); err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	return entries, nil
}

// MakeDir creates the outbox's directory if it is missing, and syncs its parent.
func MakeDir(dir string) error {
	if err := calling(StepMkdir, dir); err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	err := os.Mkdir(dir, 0o750)
	if os.IsExist(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	if err := SyncDir(filepath.Dir(dir)); err != nil {
		_ = Remove(dir) // the next call would assume that it is synced
		return fmt.Errorf("outbox %s: %w", dir, err)
	}
	return nil
}

// SyncMap waits until a mapping of the file at path is on disk.
func SyncMap(path string, data []byte) error {
	err := calling(StepSyncMap, path)
	if err == nil {
		err = unix.Msync(data, unix.MS_SYNC)
	}
	if err != nil {
		return fmt.Errorf("outbox: sync %s: %w", path, err)
	}
	return nil
}

// Sync waits until the file at path is on disk, including what other processes have stored through a mapping.
func Sync(path string) error {
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		err = calling(StepSync, path)
	}
	if err == nil {
		err = unix.Fdatasync(int(f.Fd()))
	}
	if err != nil {
		return fmt.Errorf("outbox: sync %s: %w", path, err)
	}
	return nil
}

// steppedFS is an atomicfile.FS whose calls are steps.
type steppedFS struct{}

func (steppedFS) Rename(from, to string) error { return Rename(from, to) }
func (steppedFS) Remove(path string) error     { return Remove(path) }
func (steppedFS) SyncDir(dir string) error     { return SyncDir(dir) }

func (steppedFS) Create(path string) (atomicfile.File, error) {
	if err := calling(StepCreate, path); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	return steppedFile{f}, err
}

type steppedFile struct{ f *os.File }

func (s steppedFile) Close() error { return s.f.Close() }

func (s steppedFile) Write(b []byte) (int, error) {
	if err := calling(StepWrite, s.f.Name()); err != nil {
		return 0, err
	}
	return s.f.Write(b)
}

func (s steppedFile) Sync() error {
	if err := calling(StepSync, s.f.Name()); err != nil {
		return err
	}
	return s.f.Sync()
}

// SyncDir makes the names in a directory durable.
func SyncDir(dir string) error {
	if err := calling(StepSyncDir, dir); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

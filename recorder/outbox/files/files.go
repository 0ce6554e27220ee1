// Package files has the file operations of an outbox: mapping, locking, syncing and replacing. Each one passes a hook,
// at which tests stop the process or inject an error.
package files

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/record"
)

// PageBytes is the size of the control file, a cursor and a segment's header, whatever the size of a page of memory is.
const PageBytes = 4096

// ErrDamaged is record.ErrCorrupt for a file of an outbox.
var ErrDamaged = fmt.Errorf("%w", record.ErrCorrupt)

// Allocate reserves size bytes on disk for f, so that a store to its mapping cannot fail for lack of space.
func Allocate(f *os.File, size int64) error {
	if err := calling(StepAllocate, f.Name()); err != nil {
		return err
	}
	return kernel.Allocate(f, size)
}

// Zero zeroes the file at path, whose mapping is data, without writing zeros to the disk. The space stays reserved. The
// error matches errors.ErrUnsupported if the file system cannot do that. After another error, the space may be lost.
func Zero(path string, data []byte) error {
	f, err := Open(path, os.O_RDWR)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := calling(StepAllocate, path); err != nil {
		return err
	}
	if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_ZERO_RANGE, 0, int64(len(data))); err != nil {
		return asPathError(StepAllocate, path, err)
	}
	kernel.Preload(data)
	return nil
}

// Map maps f, which must be exactly size bytes long. Touching a mapping beyond the end of its file kills the process.
func Map(f *os.File, size int64, prot, flags int) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() != size {
		return nil, fmt.Errorf("outbox: %s: %w: %d bytes, not %d", f.Name(), ErrDamaged, info.Size(), size)
	}
	var data []byte
	if err = calling(StepMap, f.Name()); err == nil {
		data, err = unix.Mmap(int(f.Fd()), 0, int(size), prot, unix.MAP_SHARED|flags)
	}
	if err != nil {
		return nil, fmt.Errorf("outbox: map %s: %w", f.Name(), err)
	}
	return data, nil
}

// MapPath is Map for a file that is not open.
func MapPath(path string, size int64, prot, flags int) ([]byte, error) {
	mode := os.O_RDONLY
	if prot&unix.PROT_WRITE != 0 {
		mode = os.O_RDWR
	}
	f, err := Open(path, mode)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	defer f.Close()
	return Map(f, size, prot, flags)
}

// Prefault is kernel.Prefault for a mapping of the file at path.
func Prefault(path string, data []byte) error {
	err := calling(StepPrefault, path)
	if err == nil {
		err = kernel.Prefault(data)
	}
	if err != nil {
		return fmt.Errorf("outbox: prepare the pages of %s: %w", path, err)
	}
	return nil
}

// Pages returns bytes [from, end) of a mapping, extended down to the start of a page of memory.
func Pages(data []byte, from, end uint64) []byte { return data[from&^uint64(kernel.Page-1) : end] }

// TryLock takes the exclusive lock on f without waiting and reports whether it
// got it.
func TryLock(f *os.File) (bool, error) {
	if err := calling(StepLock, f.Name()); err != nil {
		return false, err
	}
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}

// Lock waits for the exclusive lock on path, which it creates if need be.
// Closing the file releases the lock. Holders keep it for microseconds.
func Lock(path string) (*os.File, error) {
	f, err := Open(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	for {
		if err = calling(StepLock, path); err == nil {
			err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
		}
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, unix.EINTR) {
			f.Close()
			return nil, fmt.Errorf("outbox: lock %s: %w", path, err)
		}
	}
}

// WriteWhole replaces the file at path atomically and durably.
func WriteWhole(path string, data []byte) error {
	// Recovery removes spares. The name is random because several processes may create a cursor.
	temporary := filepath.Join(filepath.Dir(path), "spare-tmp-"+rand.Text())
	replace := func() error { return atomicfile.Replace(steppedFS{}, path, temporary, atomicfile.Bytes(data)) }
	if err := WithRoom(filepath.Dir(path), replace); err != nil {
		return fmt.Errorf("outbox: write %s: %w", path, err)
	}
	return nil
}

// ReadPage reads a file that must be exactly PageBytes long.
func ReadPage(path string) ([]byte, error) {
	f, err := Open(path, os.O_RDONLY)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	defer f.Close()
	page, n := make([]byte, PageBytes+1), 0
	if err = calling(StepRead, path); err == nil {
		n, err = io.ReadFull(f, page)
	}
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("outbox: read %s: %w", path, err)
	}
	if n != PageBytes {
		return nil, fmt.Errorf("outbox: %s: %w: it must be %d bytes long", path, ErrDamaged, PageBytes)
	}
	return page[:PageBytes], nil
}

// LockSigned locks a file and writes the pid into it. It retries briefly, because a process that was just killed may
// still hold the lock. If it gives up, the error wraps taken.
func LockSigned(path string, taken error) (*os.File, error) {
	f, err := Open(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	var ok bool
	for try := 0; try < 10 && !ok && err == nil; try++ {
		if try > 0 {
			time.Sleep(10 * time.Millisecond)
		}
		ok, err = TryLock(f)
	}
	if err == nil && !ok {
		pid, _ := io.ReadAll(io.LimitReader(f, 32))
		err = fmt.Errorf("%w: process %s", taken, strings.TrimSpace(string(pid)))
	}
	if err == nil {
		err = WithRoom(filepath.Dir(path), func() error { return signLock(f) })
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// signLock writes the pid into the lock file.
func signLock(f *os.File) error {
	if err := calling(StepTruncate, f.Name()); err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	if err := calling(StepWrite, f.Name()); err != nil {
		return err
	}
	_, err := f.WriteAt(fmt.Appendln(nil, os.Getpid()), 0)
	return err
}

// Unmap ends a mapping.
func Unmap(data []byte) { _ = unix.Munmap(data) }

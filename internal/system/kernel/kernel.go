// Package kernel wraps Linux calls for mapped files and the boot id, with fallbacks for older kernels.
package kernel

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Page is the size of a page of memory in bytes. It differs between machines, so no file format may depend on it.
var Page = os.Getpagesize()

// Allocate reserves size bytes on disk for f, so that a store to its mapping cannot fail for lack of space.
func Allocate(f *os.File, size int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return writeZeros(f, size)
	}
	return err
}

func writeZeros(f *os.File, size int64) error {
	zeros := make([]byte, 1<<20)
	for off := int64(0); off < size; off += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), size-off)], off); err != nil {
			return err
		}
	}
	return nil
}

// Prefault makes every page of a writable mapping present and writable, so that stores do not fault. MAP_POPULATE does
// that only for reads. If a page cannot be provided, Prefault returns an error where a store would kill the process.
func Prefault(data []byte) error {
	err := unix.Madvise(data, unix.MADV_POPULATE_WRITE)
	if errors.Is(err, unix.EINVAL) { // before 5.14
		for off := 0; off < len(data); off += Page {
			Word(data, off).Add(0)
		}
		return nil
	}
	return err
}

// Preload makes the pages of a mapping present, if it can, and leaves them clean. A later Prefault has less to do.
func Preload(data []byte) { _ = unix.Madvise(data, unix.MADV_POPULATE_READ) }

// Word returns the 8 bytes at an offset of a mapping, which must be a multiple of 8.
func Word(data []byte, off int) *atomic.Uint64 {
	return (*atomic.Uint64)(unsafe.Pointer(&data[off]))
}

// BootID returns the kernel's boot id.
func BootID() (string, error) {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(b)), err
}

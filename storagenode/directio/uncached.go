package directio

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Uncached returns a reader of what the disk holds of f. It reads through the cache where the file system has no direct
// I/O, and from the first read on whose address, length or offset is not a multiple of Align.
func Uncached(f vfs.File) io.ReaderAt {
	set(f, true)
	return uncached{f}
}

type uncached struct{ file vfs.File }

// ReadAt implements io.ReaderAt.
func (u uncached) ReadAt(p []byte, at int64) (int, error) {
	n, err := u.file.ReadAt(p, at)
	if errors.Is(err, unix.EINVAL) && set(u.file, false) {
		more, err := u.file.ReadAt(p[n:], at+int64(n))
		return n + more, err
	}
	return n, err
}

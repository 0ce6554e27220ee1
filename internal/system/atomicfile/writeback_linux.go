package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// StartWriteback asks the kernel to begin writing a part of a file to the disk. It is a hint, and makes nothing durable.
// It does not wait for the result, because that would hide an error from the next sync.
func StartWriteback(f *os.File, offset, bytes int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, bytes, unix.SYNC_FILE_RANGE_WRITE)
}

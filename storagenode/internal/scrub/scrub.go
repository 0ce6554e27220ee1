// Package scrub compares what the disk holds of a file with its checksum, at a pace that leaves the disk to other work.
package scrub

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/directio"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// Unpaced is the pace of a check that somebody waits for.
func Unpaced(int) error { return nil }

var buffers = sync.Pool{New: func() any { return new(directio.Buffer(directio.BulkBytes)) }}

// File reads a file past the page cache, and calls pace after each read. If the file is missing or unreadable, or has
// another size or CRC32C, the error wraps record.ErrCorrupt.
func File(fs vfs.FS, path string, size int64, crc uint32, pace func(bytes int) error) error {
	gotSize, gotCRC, err := checksum(fs, path, pace)
	switch {
	case errors.Is(err, os.ErrNotExist), durable.IsUnreadable(err):
		return fmt.Errorf("file %s: %w: %w", path, record.ErrCorrupt, err)
	case err != nil:
		return fmt.Errorf("file %s: %w", path, err)
	case gotSize != size || gotCRC != crc:
		return fmt.Errorf("file %s: %w: %d bytes with CRC32C %08x, written were %d with %08x", path, record.ErrCorrupt, gotSize, gotCRC, size, crc)
	}
	return nil
}

func checksum(fs vfs.FS, path string, pace func(bytes int) error) (size int64, crc uint32, err error) {
	f, err := fs.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	for r := directio.Uncached(f); ; {
		n, err := r.ReadAt(*buffer, size)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, 0, err
		}
		size, crc = size+int64(n), crc32.Update(crc, record.Castagnoli, (*buffer)[:n])
		if err := pace(n); err != nil || n < len(*buffer) {
			return size, crc, err
		}
	}
}

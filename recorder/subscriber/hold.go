package subscriber

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// lockName is the file in the outbox's directory that the subscriber locks. It holds the subscriber's pid in decimal.
const lockName = "LOCK.subscriber"

// ErrSubscribed means that another process is the outbox's subscriber.
var ErrSubscribed = errors.New("another process is the subscriber")

// Hold is the subscriber's lock on an outbox. One process has it at a time.
type Hold struct {
	path string
	file *os.File
}

// TakeHold takes the subscriber's lock on the outbox in dir, which must exist. If another process has it, the
// error wraps ErrSubscribed and names that process.
func TakeHold(dir string) (*Hold, error) {
	path := filepath.Join(filepath.Clean(dir), lockName)
	f, err := files.LockSigned(path, ErrSubscribed)
	if err != nil {
		return nil, fmt.Errorf("outbox %s: %w", dir, err)
	}
	return &Hold{path: path, file: f}, nil
}

// Valid reports whether the lock still belongs to the outbox in dir. The directory may have been replaced.
func (h *Hold) Valid() bool {
	own, err := h.file.Stat()
	if err != nil {
		return false
	}
	there, err := os.Stat(h.path)
	return err == nil && os.SameFile(own, there)
}

// Close releases the lock.
func (h *Hold) Close() error { return h.file.Close() }

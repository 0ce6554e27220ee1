package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/exchange/outbox/files"
	"github.com/countinghouse/countinghouse/internal/kernel"
)

// Identity distinguishes one Open of an outbox from the next.
type Identity struct {
	Cluster string
	// OpenCount is how many times a writer opened the outbox.
	OpenCount uint64
	// ThisBoot is true if the machine has not rebooted since a writer last opened the outbox. Published records may
	// then be read without waiting for a recovery.
	ThisBoot bool
}

// Identify reads the identity of the outbox in dir, with or without a writer. The
// error wraps ErrNotFound while there is none.
func Identify(dir string) (Identity, error) {
	path := filepath.Join(dir, controlName)
	page, err := files.ReadPage(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Identity{}, errNoControl(dir)
	}
	if err != nil {
		return Identity{}, err
	}
	h, err := readHeader(page)
	if err != nil {
		return Identity{}, fmt.Errorf("outbox: %s: %w", path, err)
	}
	boot, err := kernel.BootID()
	if err != nil {
		return Identity{}, err
	}
	return Identity{Cluster: h.cluster, OpenCount: h.openCount, ThisBoot: h.bootID == boot}, nil
}

// Hold is the subscriber's lock on an outbox. One process has it at a time.
type Hold struct {
	path string
	file *os.File
}

// HoldSubscriber takes the subscriber's lock on the outbox in dir, which must exist. If another process has it, the
// error wraps ErrSubscribed and names that process.
func HoldSubscriber(dir string) (*Hold, error) {
	path := filepath.Join(filepath.Clean(dir), subscriberLockName)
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

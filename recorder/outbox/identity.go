package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Identity distinguishes one Open of an outbox from the next.
type Identity struct {
	Cluster string
	// OpenCount is how many times a writer opened the outbox.
	OpenCount uint64
	// ThisBoot is true if the machine has not rebooted since a writer last opened the outbox, and the volume is not known to
	// have lost records. Published records may then be read without waiting for a recovery.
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
	published, _ := witnessed(witnessOf(page, &h))
	if page, err = files.ReadPage(path); err != nil { // after the witness, which a live writer sets second
		return Identity{}, err
	}
	return Identity{Cluster: h.cluster, OpenCount: h.openCount, ThisBoot: h.bootID == boot && word(page, publishedOffset) >= published}, nil
}

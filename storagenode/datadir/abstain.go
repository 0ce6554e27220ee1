package datadir

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// BeginAbstention durably creates AbstainFile.
func BeginAbstention(fs vfs.FS, dataDir string) error {
	return durable.ReplaceFile(fs, fs.PathJoin(dataDir, AbstainFile), nil)
}

// EndAbstention durably removes AbstainFile, if it exists.
func EndAbstention(fs vfs.FS, dataDir string) error {
	if err := fs.Remove(fs.PathJoin(dataDir, AbstainFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("end of the abstention from elections: %w", err)
	}
	return durable.SyncDir(fs, dataDir)
}

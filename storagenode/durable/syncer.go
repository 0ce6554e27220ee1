package durable

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"
)

// syncsMax is how many syncs a Syncer runs at a time.
const syncsMax = 16

// Syncer syncs many files and directories concurrently, because a file system commits concurrent syncs together.
// Nothing is durable until Wait has returned nil. The zero value is ready to use, by one goroutine at a time.
type Syncer struct{ group *errgroup.Group }

// File syncs f and closes it.
func (s *Syncer) File(f vfs.File, path string) {
	s.start(func() error {
		if err := errors.Join(syncingFile{f}.Sync(), f.Close()); err != nil {
			return fmt.Errorf("file %s: %w", path, err)
		}
		return nil
	})
}

// Dir makes the names in dir durable.
func (s *Syncer) Dir(fs vfs.FS, dir string) { s.start(func() error { return SyncDir(fs, dir) }) }

// start blocks while syncsMax syncs are running.
func (s *Syncer) start(sync func() error) {
	if s.group == nil {
		s.group = new(errgroup.Group)
		s.group.SetLimit(syncsMax)
	}
	s.group.Go(sync)
}

// Wait waits for the syncs that were started since the last Wait, and returns the first error.
func (s *Syncer) Wait() error {
	group := s.group
	if group == nil {
		return nil
	}
	s.group = nil
	return group.Wait()
}

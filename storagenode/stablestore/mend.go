package stablestore

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// Mend replaces the file if it no longer holds the term and vote that were last stored, and reports whether it did.
// rename puts the new file in its place.
func (s *Store) Mend(rename func(from, to string) error) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path == "" {
		return false, nil
	}
	content, err := os.ReadFile(s.path)
	if err != nil && !errors.Is(err, syscall.EIO) {
		return false, err
	}
	if err == nil && s.intact(content) {
		return false, nil
	}
	fresh := s.path + ".new"
	if err := create(fresh); err != nil {
		return false, err
	}
	bolt, err := openBolt(fresh, false)
	if err != nil {
		return false, err
	}
	if err = bolt.Set([]byte(keyState), s.last.encode()); err == nil {
		err = rename(fresh, s.path)
	}
	if err != nil {
		return false, errors.Join(err, bolt.Close())
	}
	go guard(s.close) //nolint:errcheck // bbolt may still hold the locks of a read that panicked
	s.inner, s.close = bolt, bolt.Close
	return true, atomicfile.SyncDir(filepath.Dir(s.path))
}

func (s *Store) intact(content []byte) bool {
	var found state
	return scan(content).serial >= s.last.serial && guard(func() (err error) {
		found, err = s.state()
		return err
	}) == nil && found.serial == s.last.serial
}

package snapshots

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/internal/scrub"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// damagedFile is an empty file beside META that marks a snapshot as damaged, for the next start.
const damagedFile = "DAMAGED"

// FileError is damage in a listed file of a snapshot. The live store may share that file.
type FileError struct {
	Name string // as in the listing
	Err  error
}

// Error implements error.
func (e *FileError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *FileError) Unwrap() error { return e.Err }

// Scrub compares what the disk holds of the newest snapshot with its checksums, and notes damage. It skips the files
// that the snapshot shares with the store in the directory live. It calls pace after each read.
func (s *Store) Scrub(live string, pace func(bytes int) error) error {
	return s.scrub(pace, func(id, name string) (bool, error) {
		return !s.sameFile(s.path(id, dataDir, name), s.o.FS.PathJoin(live, name)), pace(0)
	})
}

// ScrubFile is Scrub for one listed file, at full speed.
func (s *Store) ScrubFile(name string) error {
	return s.scrub(scrub.Unpaced, func(_, listed string) (bool, error) { return listed == name, nil })
}

// scrub does not pin the snapshot, because a trim waits for its space. A successor has only fresh files of its own.
func (s *Store) scrub(pace func(bytes int) error, wanted func(id, name string) (bool, error)) error {
	newest, err := s.Newest()
	if err != nil || newest == nil {
		return err
	}
	err = s.scrubFiles(newest.Raft.ID, pace, wanted)
	if errors.Is(err, record.ErrCorrupt) || errors.Is(err, os.ErrNotExist) {
		s.noteDamage(newest.Raft.ID, err)
		return nil
	}
	return err
}

func (s *Store) scrubFiles(id string, pace func(bytes int) error, wanted func(id, name string) (bool, error)) error {
	fs := s.o.FS
	listing, err := s.readListing(id)
	if err != nil {
		return err
	}
	// The cached copies of these two have just been read and found intact.
	for _, path := range []string{s.path(id, metaFile), s.path(id, dataDir, sharddir.ListingName)} {
		size, crc, err := durable.Checksum(fs, path)
		if err == nil {
			err = scrub.File(fs, path, size, crc, pace)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range listing.Files {
		is, err := wanted(id, f.Path)
		if is && err == nil {
			err = scrub.File(fs, s.path(id, dataDir, f.Path), f.Size, f.CRC, pace)
		}
		if err != nil {
			return &FileError{f.Path, err}
		}
	}
	return nil
}

func (s *Store) readListing(id string) (sharddir.Listing, error) {
	return sharddir.ReadListing(s.o.FS, s.path(id, dataDir))
}

func (s *Store) sameFile(a, b string) bool {
	inode := func(path string) uint64 {
		if info, err := s.o.FS.Stat(path); err == nil {
			if st, ok := info.Sys().(*syscall.Stat_t); ok {
				return st.Ino
			}
		}
		return 0
	}
	n := inode(a)
	return n != 0 && n == inode(b)
}

// noteDamage records that a snapshot cannot be sent, unless it is gone. Later reads fail at once, so the
// leader's attempts cost nothing, and Raft makes them less and less often.
func (s *Store) noteDamage(id string, err error) {
	s.mu.Lock()
	_, missing := s.o.FS.Stat(s.path(id))
	first := s.bad[id] == nil && !errors.Is(missing, os.ErrNotExist)
	if first {
		s.bad[id] = fmt.Errorf("snapshot %s is damaged and not sent: %w", id, err)
	}
	s.mu.Unlock()
	if first {
		// Not synced, because a status request may be waiting. If the mark is lost, the next scrub finds the damage again.
		if f, err := s.o.FS.Create(s.path(id, damagedFile), vfs.WriteCategoryUnspecified); err == nil {
			f.Close()
		}
	}
}

// DamageOf returns the damage found in a snapshot, or nil.
func (s *Store) DamageOf(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bad[id]
}

// Rewrite replaces a snapshot by one with the same index. cut must be the state at that index.
func (s *Store) Rewrite(old *Meta, cut *store.Snapshot) error {
	k := &Sink{s: s, meta: *old, rewrites: true}
	k.meta.Raft.ID = s.id(old.Raft.Term, old.Raft.Index)
	if err := k.Persist(cut); err != nil {
		return errors.Join(err, k.Cancel())
	}
	return k.Close()
}

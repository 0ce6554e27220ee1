package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

const (
	// damagedFile lists the damaged files, as sealed JSON. It exists only while there are any.
	damagedFile = "DAMAGED"
	// faultsMax bounds that list. The next scrub finds the files that did not fit.
	faultsMax = 1024
)

// fault is damage that is not repaired yet.
type fault struct {
	path string // "" if no file is to blame: the records differ from those of the other members
	err  error
}

type faults struct {
	mu   sync.Mutex              // serialises changes of list and damagedFile. Lock order: mu after an instrument's locks.
	list atomic.Pointer[[]fault] // oldest first
}

func (f *faults) all() []fault {
	if list := f.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (f *faults) has(path string) bool {
	return slices.ContainsFunc(f.all(), func(f fault) bool { return f.path == path })
}

// Damage returns the oldest damage that is not repaired, or nil. Damaged files are remembered across restarts. A damaged
// shard still accepts writes and serves its undamaged records.
func (s *Shard) Damage() error {
	if all := s.faults.all(); len(all) > 0 {
		return all[0].err
	}
	return nil
}

// tablePathOf returns the table that err blames, or "".
func tablePathOf(err error) string {
	if at, is := errors.AsType[*sstable.CorruptError](err); is {
		return at.File
	}
	return ""
}

// outlasts reports whether err is damage with which the shard goes on. A read error is fatal if nobody repairs.
func (s *Shard) outlasts(err error) bool {
	return errors.Is(err, record.ErrCorrupt) && (s.opts.Peers != nil || !durable.IsUnreadable(err))
}

func (s *Shard) noteDamage(err error) { s.noteFault(tablePathOf(err), err) }

func (s *Shard) noteFault(path string, err error) {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	if all := s.faults.all(); len(all) < faultsMax && !s.faults.has(path) {
		s.setFaults(append(slices.Clip(all), fault{path, err}))
	}
}

// noteTable notes damage in t, unless t has been replaced. A reader may still hold the file from before a repair.
func (s *Shard) noteTable(in *instrument, t *table, err error) {
	in.diskMu.Lock()
	defer in.diskMu.Unlock()
	if in.has(t) {
		s.noteFault(t.path, err)
	}
}

func (in *instrument) has(t *table) bool { return slices.Contains(in.view.Load().tables, t) }

func (s *Shard) clearFault(path string) {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	if s.faults.has(path) {
		s.setFaults(slices.DeleteFunc(slices.Clone(s.faults.all()), func(f fault) bool { return f.path == path }))
	}
}

// setFaults ignores the errors of a disk that is already known to be bad. After a restart, the scrub would find the
// damage again. The caller holds faults.mu.
func (s *Shard) setFaults(list []fault) {
	defer s.faults.list.Store(&list)
	var names []string
	for _, f := range list {
		if f.path != "" {
			names = append(names, s.nameOf(f.path))
		}
	}
	if len(names) == 0 {
		_ = s.fs.Remove(s.path(damagedFile))
	} else if b, err := json.Marshal(names); err == nil {
		_ = durable.ReplaceFile(s.fs, s.path(damagedFile), durable.Seal(b))
	}
}

func (s *Shard) loadFaults() error {
	var names []string
	b, err := durable.ReadSealed(s.fs, s.path(damagedFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, record.ErrCorrupt) {
		return err
	}
	if json.Unmarshal(b, &names) != nil {
		return nil // the scrub finds what a damaged list has named
	}
	list := make([]fault, len(names))
	for i, name := range names {
		list[i] = fault{s.path(name), fmt.Errorf("file %s: %w: it was found damaged before the last start", s.path(name), record.ErrCorrupt)}
	}
	s.faults.list.Store(&list)
	return nil
}

// Dir returns the shard's directory.
func (s *Shard) Dir() string { return s.dir }

func (s *Shard) path(name string) string { return s.fs.PathJoin(s.dir, name) }

// nameOf is the inverse of path.
func (s *Shard) nameOf(path string) string {
	name, _ := filepath.Rel(s.dir, path) // path begins with dir
	return name
}

// read passes err through. If err reports damage, it counts the corrupt read and records the damage.
func (s *Shard) read(err error) error {
	if errors.Is(err, record.ErrCorrupt) {
		s.metrics.corruptReads.Add(1)
		s.noteDamage(err)
	}
	return err
}

package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/internal/scrub"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// ScrubCursor says that a scrub has read the streams before Stream, and the tables of Stream up to Seq.
type ScrubCursor struct {
	Stream record.Symbol
	Seq    uint64
}

// Scrub compares what the disk holds of the shard's files with their checksums, and notes damage for Repair. It begins
// at the cursor, and advances it. After each read it calls pace, without holding a lock.
func (s *Shard) Scrub(at *ScrubCursor, pace func(bytes int) error) error {
	if err := cmp.Or(s.scrubState(s.shardFile(), pace), s.scrubState(s.quietFile(), pace)); err != nil {
		return err
	}
	for _, in := range s.owned.Load().sorted {
		if order := in.sym.Compare(at.Stream); order < 0 {
			continue
		} else if order > 0 {
			*at = ScrubCursor{Stream: in.sym}
		}
		if err := s.scrubInstrument(in, &at.Seq, pace); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shard) scrubInstrument(in *instrument, seq *uint64, pace func(bytes int) error) error {
	if err := s.scrubState(s.manifestFile(in), pace); err != nil {
		return err
	}
	for _, t := range in.view.Load().tables {
		if t.meta.Last <= *seq {
			continue
		}
		if err := s.scrubTable(in, t, pace); err != nil {
			return err
		}
		*seq = t.meta.Last
	}
	return nil
}

// ScrubTable is Scrub for one table, at full speed. name is relative to Dir. Any other name is ignored.
func (s *Shard) ScrubTable(name string) error {
	if in, t := s.ownerOf(s.path(name)); t != nil {
		return s.scrubTable(in, t, scrub.Unpaced)
	}
	return nil
}

// ownerOf returns the instrument in whose directory path is, and its table of that name. Either may be nil.
func (s *Shard) ownerOf(path string) (*instrument, *table) {
	dir := s.fs.PathDir(path)
	for _, in := range s.owned.Load().sorted {
		if in.dir == dir {
			return in, in.view.Load().tableAt(path)
		}
	}
	return nil, nil
}

func (v *view) tableAt(path string) *table {
	if i := slices.IndexFunc(v.tables, func(t *table) bool { return t.path == path }); i >= 0 {
		return v.tables[i]
	}
	return nil
}

// scrubTable unpacks nothing: the manifest has the checksum of the whole file.
func (s *Shard) scrubTable(in *instrument, t *table, pace func(bytes int) error) error {
	err := scrub.File(s.fs, t.path, t.meta.Size, t.meta.CRC, pace)
	if errors.Is(err, record.ErrCorrupt) {
		s.noteTable(in, t, err)
		return nil
	}
	return err
}

// stateFile is a file whose whole content the shard has in memory.
type stateFile struct {
	path    string
	mu      *sync.Mutex                // held to write the file, and to call the functions
	written func() sharddir.ListedFile // Size is 0 if there should be no file
	rewrite func() error
}

func (s *Shard) shardFile() stateFile {
	return stateFile{s.path(sharddir.ShardName), &s.stateMu, func() sharddir.ListedFile { return s.stateWritten }, func() error { return s.putState(s.state) }}
}

func (s *Shard) quietFile() stateFile {
	return stateFile{s.path(sharddir.QuietName), &s.quietMu, func() sharddir.ListedFile { return s.quietWritten }, func() error {
		all, _ := s.mergeQuiet(nil)
		return s.putQuiet(encodeQuiet(all))
	}}
}

func (s *Shard) manifestFile(in *instrument) stateFile {
	return stateFile{s.fs.PathJoin(in.dir, sharddir.ManifestName), &in.diskMu, func() sharddir.ListedFile {
		if !in.hasDir || in.disk.Index <= in.since || in.disk.Index != in.durable.Load() {
			return sharddir.ListedFile{}
		}
		return in.disk.Listed()
	}, func() error { return s.writeManifest(in, in.disk) }}
}

// loadWritten notes the checksums of SHARD and QUIET, which Open has just found intact. Encoding them again might give
// other bytes, because they are compressed.
func (s *Shard) loadWritten() (err error) {
	if s.stateWritten.Size, s.stateWritten.CRC, err = durable.Checksum(s.fs, s.path(sharddir.ShardName)); err != nil {
		return err
	}
	if s.quietWritten.Size, s.quietWritten.CRC, err = durable.Checksum(s.fs, s.path(sharddir.QuietName)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

func (s *Shard) scrubState(f stateFile, pace func(bytes int) error) error {
	check := func(want sharddir.ListedFile, pace func(bytes int) error) error {
		if want.Size == 0 {
			return nil
		}
		return scrub.File(s.fs, f.path, want.Size, want.CRC, pace)
	}
	f.mu.Lock()
	want := f.written()
	f.mu.Unlock()
	if err := check(want, pace); !errors.Is(err, record.ErrCorrupt) {
		return err
	}
	f.mu.Lock() // the file may have been replaced meanwhile
	defer f.mu.Unlock()
	err := check(f.written(), scrub.Unpaced)
	if errors.Is(err, record.ErrCorrupt) {
		s.noteFault(f.path, err)
		return nil
	}
	return err
}

// repairState writes a file again from memory.
func (s *Shard) repairState(f stateFile) error {
	f.mu.Lock()
	needed, err := f.written().Size > 0, s.writable()
	if needed && err == nil {
		err = s.failUnlessFull(f.rewrite())
	}
	f.mu.Unlock()
	if err != nil {
		return fmt.Errorf("repair of %s: %w", f.path, err)
	}
	if needed {
		s.opts.OnRepaired(s.nameOf(f.path))
	}
	s.clearFault(f.path)
	return nil
}

package sharddir

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

// Finding describes one damaged place.
type Finding struct {
	File   string
	Offset int64
	What   string // what is damaged, what is lost, and what to do
}

// Summary counts what a check has read and found.
type Summary struct {
	Files    uint64
	Bytes    uint64
	Records  uint64
	Findings uint64
	// Index is the Raft index of the latest entry whose effect the files hold. Only
	// Verify sets it.
	Index uint64
}

// Verify reads the whole directory of a shard that no process has open. It checks all
// checksums, the sequence numbers and the chains, and calls report for each damage. It
// returns an error only if it could not complete the check.
func Verify(fs vfs.FS, dir string, report func(Finding)) (Summary, error) {
	c := &Checker{FS: fs, Report: report}
	err := c.dir(dir)
	return c.Summary, err
}

// CheckVersions returns an error that wraps record.ErrVersion if SHARD, QUIET, a manifest or a table's footer in dir is of a later
// release. It looks past damage, unless that is in SHARD, and changes nothing.
func CheckVersions(fs vfs.FS, dir string) error {
	c := &Checker{FS: fs, Report: func(Finding) {}, shallow: true}
	if err := c.dir(dir); errors.Is(err, record.ErrVersion) {
		return err
	}
	return nil
}

// Checker checks single files. Its methods report damage as findings, and return errors
// only if they could not complete the check.
type Checker struct {
	FS       vfs.FS
	Report   func(Finding)
	Progress func(Summary) error // called after each block, unless it is nil; an error ends the check
	Summary  Summary

	shallow bool // read only the tables' indexes, not their blocks
}

// Found reports damage.
func (c *Checker) Found(file string, offset int64, format string, args ...any) {
	c.Summary.Findings++
	c.Report(Finding{File: file, Offset: offset, What: fmt.Sprintf(format, args...)})
}

// foundErr reports err as a finding about file if it means damage, and returns it
// otherwise.
func (c *Checker) foundErr(file string, err error) error {
	var at *sstable.CorruptError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &at):
		c.Found(file, at.Offset, "%s", at.Error())
	case errors.Is(err, record.ErrCorrupt), oserror.IsNotExist(err):
		c.Found(file, 0, "%v", err)
	default:
		return err
	}
	return nil
}

// Checked counts records that were checked.
func (c *Checker) Checked(records int) error {
	c.Summary.Bytes += uint64(records) * record.Size
	c.Summary.Records += uint64(records)
	if c.Progress == nil {
		return nil
	}
	return c.Progress(c.Summary)
}

// Manifest checks the manifest in dir, the directory of the instrument sym.
func (c *Checker) Manifest(dir string, sym record.Symbol) error {
	_, err := readManifest(c.FS, dir, sym)
	if err := c.foundErr(c.FS.PathJoin(dir, ManifestName), err); err != nil {
		return err
	}
	c.Summary.Files++
	return nil
}

// Stream tracks the check of one instrument's tables, which must be checked in order.
type Stream struct {
	Instrument record.Symbol
	Trim       *Trim  // nil if nothing was trimmed
	Next       uint64 // seq after the last table; 0 before the first one
	Chain      uint32 // up to Next − 1
}

// before returns the chain that the table t must continue. If that chain is unknown because the earlier records were
// trimmed, it returns own, the value in the table's file.
func (s *Stream) before(t *Table, own uint32) uint32 {
	switch {
	case s.Next != 0 || t.First == 1 || s.Trim == nil:
		return s.Chain
	case t.First == s.Trim.Seq+1:
		return s.Trim.Chain
	}
	return own
}

// Table checks the file of the stream's next table.
func (c *Checker) Table(path string, s *Stream, t *Table) error {
	err := c.foundErr(path, c.table(path, s, t))
	s.Next, s.Chain = t.Last+1, t.Chain
	return err
}

func (c *Checker) table(path string, s *Stream, t *Table) error {
	if err := t.stat(c.FS, path); err != nil {
		return err
	}
	open, err := t.Open(c.FS, path, s.Instrument)
	if err != nil {
		return err
	}
	c.Summary.Files++
	before := open.Info().ChainBefore
	if want := s.before(t, before); before != want {
		c.Found(path, 0, "table of seq %d to %d follows chain %08x, but the records before it have %08x", t.First, t.Last, before, want)
	}
	if !c.shallow {
		err = open.Verify(func(e *sstable.CorruptError) { c.Found(e.File, e.Offset, "%s", e.Error()) }, func(records int) error {
			return c.CheckedOf(s.Instrument, records)
		})
		if err == nil && s.Trim != nil && s.Trim.Seq >= t.First && s.Trim.Seq <= t.Last {
			err = c.border(path, open, s.Trim)
		}
	}
	return errors.Join(err, open.Close())
}

// border checks the table that holds the trim point: its chain up to that point must match the chain in the trim.
func (c *Checker) border(path string, open *sstable.Table, t *Trim) error {
	chain, err := open.ChainAt(t.Seq, func([]record.Record) {})
	if err == nil && chain != t.Chain {
		c.Found(path, 0, "the records up to seq %d have chain %08x; when they were trimmed it was %08x", t.Seq, chain, t.Chain)
	}
	if errors.Is(err, record.ErrCorrupt) { // Verify has reported it
		return nil
	}
	return err
}

func (c *Checker) dir(dir string) error {
	state, err := readShard(c.FS, dir)
	if err != nil {
		return c.foundErr(c.FS.PathJoin(dir, ShardName), err)
	}
	c.Summary.Files++
	c.Summary.Index = state.HighestIndex()
	saved, err := c.Quiet(dir)
	if err != nil {
		return err
	}
	for i := range state.Instruments {
		in := &state.Instruments[i]
		if q := state.withoutDir(in, saved[in.Symbol]); q.replaces(c.FS, InstrumentPath(c.FS, dir, in.Symbol), in) {
			c.Summary.Index = max(c.Summary.Index, q.Index)
			err = c.Checked(len(q.Records))
		} else if !state.wiped(c.FS, dir, in) {
			err = c.instrument(dir, in)
		}
		if err != nil {
			return err
		}
	}
	return c.foreign(dir, state)
}

// Quiet checks the file QUIET of the shard in dir, and returns its streams.
func (c *Checker) Quiet(dir string) (map[record.Symbol]Quiet, error) {
	saved, err := readQuiet(c.FS, dir)
	if saved != nil {
		c.Summary.Files++
	}
	return saved, c.foundErr(c.FS.PathJoin(dir, QuietName), err)
}

// foreign reports directories of instruments that the shard does not own.
func (c *Checker) foreign(dir string, state *State) error {
	root := c.FS.PathJoin(dir, instrumentsDir)
	names, err := listDir(c.FS, root)
	if err != nil && !oserror.IsNotExist(err) { // a received snapshot lacks it until a stream is opened
		return c.foundErr(root, err)
	}
	for _, name := range names {
		path := c.FS.PathJoin(root, name)
		sym, err := symbolOf(name)
		if err != nil {
			c.Found(path, 0, "%v", err)
			continue
		}
		if state.has(sym) {
			continue
		}
		if m, err := readManifest(c.FS, path, sym); err == nil && state.disowns(m) {
			c.Found(path, 0, "it holds %d records of an instrument that is not on the shard's list", m.LastSeq)
		}
	}
	return nil
}

func (c *Checker) instrument(dir string, in *Instrument) error {
	dir = InstrumentPath(c.FS, dir, in.Symbol)
	path := c.FS.PathJoin(dir, ManifestName)
	m, err := readManifest(c.FS, dir, in.Symbol)
	if oserror.IsNotExist(err) && in.DurableSeq == 0 {
		return nil
	}
	if errors.Is(err, record.ErrVersion) {
		return err
	}
	if err != nil {
		c.Found(path, 0, "%v; without it none of the instrument's records up to seq %d can be read here", err, in.DurableSeq)
		return nil
	}
	c.Summary.Files++
	c.Summary.Index = max(c.Summary.Index, m.Index)
	if m.LastSeq < in.DurableSeq {
		c.Found(path, 0, "instrument %s: the manifest reaches seq %d, but seq %d was durable", in.Symbol, m.LastSeq, in.DurableSeq)
	}
	s := &Stream{Instrument: in.Symbol, Trim: m.Trim}
	for i := range m.Tables {
		if err := c.Table(c.FS.PathJoin(dir, m.Tables[i].Name()), s, &m.Tables[i]); err != nil {
			return err
		}
	}
	return nil
}

// CheckedOf is Checked for records of a stream. The journal's do not count: the instruments' streams have them too.
func (c *Checker) CheckedOf(stream record.Symbol, records int) error {
	if stream.String() == record.JournalStream {
		records = 0
	}
	return c.Checked(records)
}

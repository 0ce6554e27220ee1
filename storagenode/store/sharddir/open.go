package sharddir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

// Make creates the directory of a shard. Its parent must exist.
func Make(fs vfs.FS, dir string) error {
	if err := durable.MakeDir(fs, dir); err != nil {
		return err
	}
	return durable.MakeDir(fs, fs.PathJoin(dir, instrumentsDir))
}

// Open reads the state of the shard in dir, which Make has created. It returns the manifests in the order of
// State.Instruments; an instrument without a directory has nil. Open deletes what a crash left behind. If data that
// SHARD or a manifest names is missing, it fails with an error that wraps record.ErrCorrupt. The caller must have
// locked the directory.
func Open(fs vfs.FS, dir string) (*State, []*Manifest, error) { return OpenDamaged(fs, dir, nil) }

// OpenDamaged is Open for a caller that can repair tables. Unless report is nil, it gets the error of each table that
// is missing or has the wrong size, and the shard opens all the same.
func OpenDamaged(fs vfs.FS, dir string, report func(error)) (*State, []*Manifest, error) {
	state, err := readShard(fs, dir)
	if oserror.IsNotExist(err) {
		state, err = create(fs, dir)
	}
	if err != nil {
		return nil, nil, err
	}
	if len(state.Stubs)+len(state.Moves) > 0 { // they must be durable before their directories go
		if err := durable.SyncDir(fs, dir); err != nil {
			return nil, nil, err
		}
	}
	if err := dropForeign(fs, dir, state); err != nil {
		return nil, nil, err
	}
	if err := state.openQuiet(fs, dir); err != nil {
		return nil, nil, err
	}
	manifests := make([]*Manifest, len(state.Instruments))
	for i := range state.Instruments {
		if _, is := state.Quiet[state.Instruments[i].Symbol]; is {
			continue
		}
		if manifests[i], err = openInstrument(fs, dir, &state.Instruments[i], report); err != nil {
			return nil, nil, err
		}
	}
	return state, manifests, removeListing(fs, dir)
}

// openQuiet sets s.Quiet, and deletes the older directories of those instruments.
func (s *State) openQuiet(fs vfs.FS, dir string) error {
	saved, err := readQuiet(fs, dir)
	if err != nil {
		return err
	}
	s.Quiet = make(map[record.Symbol]Quiet, len(saved))
	for i := range s.Instruments {
		in := &s.Instruments[i]
		q, path := s.withoutDir(in, saved[in.Symbol]), InstrumentPath(fs, dir, in.Symbol)
		if !q.replaces(fs, path, in) {
			continue
		}
		if len(s.Quiet) == 0 { // a killed process may have renamed the file, and not synced that
			if err := durable.SyncDir(fs, dir); err != nil {
				return err
			}
		}
		s.Quiet[in.Symbol] = q
		if err := fs.RemoveAll(path); err != nil {
			return fmt.Errorf("directory %s: remove: %w", path, err)
		}
	}
	if len(s.Quiet) == 0 {
		return nil
	}
	return durable.SyncDir(fs, fs.PathJoin(dir, instrumentsDir))
}

// create writes the SHARD file of an empty shard. If there are instrument directories
// already, the file has been lost.
func create(fs vfs.FS, dir string) (*State, error) {
	names, err := listDir(fs, fs.PathJoin(dir, instrumentsDir))
	if err != nil {
		return nil, err
	}
	if len(names) > 0 {
		return nil, fmt.Errorf("file %s: %w: it is missing, though there are instruments", fs.PathJoin(dir, ShardName), record.ErrCorrupt)
	}
	state := &State{}
	_, err = state.Write(fs, dir)
	return state, err
}

// Used reports whether the shard in dir has applied any log entry. It returns false if
// a crash interrupted the creation of an empty shard, and true if the shard cannot be
// read.
func Used(fs vfs.FS, dir string) (bool, error) {
	state, err := readShard(fs, dir)
	if err == nil {
		return state.HighestIndex() > 0 || len(state.Instruments) > 0, nil
	}
	if !oserror.IsNotExist(err) {
		return true, err
	}
	names, err := listDir(fs, fs.PathJoin(dir, instrumentsDir))
	if oserror.IsNotExist(err) {
		return false, nil
	}
	return len(names) > 0 || err != nil, err
}

// ReadIdentity returns State.Identity of the shard in dir. It changes nothing.
func ReadIdentity(fs vfs.FS, dir string) ([]byte, error) {
	state, err := readShard(fs, dir)
	if err != nil {
		return nil, err
	}
	return state.Identity, nil
}

// removeListing deletes the file that marks the directory as a snapshot. Once the shard is open, its files change and
// no longer match that listing.
func removeListing(fs vfs.FS, dir string) error {
	path := fs.PathJoin(dir, ListingName)
	if err := fs.Remove(path); err != nil && !oserror.IsNotExist(err) {
		return fmt.Errorf("file %s: remove: %w", path, err)
	}
	return nil
}

// dropForeign deletes the directories of instruments that are not on the list, or that a move has emptied. They
// hold no record that only this shard has. A crash leaves them behind after the list was written.
func dropForeign(fs vfs.FS, dir string, state *State) error {
	root := fs.PathJoin(dir, instrumentsDir)
	names, err := listDir(fs, root)
	if err != nil {
		return err
	}
	for i := range state.Instruments {
		if in := &state.Instruments[i]; state.wiped(fs, dir, in) {
			if err := fs.RemoveAll(InstrumentPath(fs, dir, in.Symbol)); err != nil {
				return fmt.Errorf("instrument %s: remove: %w", in.Symbol, err)
			}
		}
	}
	for _, name := range names {
		sym, err := symbolOf(name)
		if err != nil {
			return fmt.Errorf("directory %s: %w; move it elsewhere", fs.PathJoin(root, name), err)
		}
		if state.has(sym) {
			continue
		}
		dir := fs.PathJoin(root, name)
		if m, err := readManifest(fs, dir, sym); err == nil && state.disowns(m) {
			return fmt.Errorf("directory %s: %w: it holds %d records of an instrument that is not on the shard's list", dir, record.ErrCorrupt, m.LastSeq)
		} else if err != nil && !oserror.IsNotExist(err) {
			return err
		}
		if err := fs.RemoveAll(dir); err != nil {
			return fmt.Errorf("directory %s: remove: %w", dir, err)
		}
	}
	return durable.SyncDir(fs, root)
}

// openInstrument returns the manifest of an instrument, or nil if it has none. It checks
// that the tables exist.
func openInstrument(fs vfs.FS, dir string, in *Instrument, report func(error)) (*Manifest, error) {
	dir = InstrumentPath(fs, dir, in.Symbol)
	names, err := fs.List(dir)
	if err != nil && !oserror.IsNotExist(err) {
		return nil, fmt.Errorf("directory %s: list: %w", dir, err)
	}
	m := &Manifest{Instrument: in.Symbol, Index: in.Since}
	flushed := slices.Contains(names, ManifestName)
	if flushed {
		if m, err = readManifest(fs, dir, in.Symbol); err != nil {
			return nil, err
		}
	}
	if m.LastSeq < in.DurableSeq || m.Index < in.Since {
		return nil, fmt.Errorf("instrument %s: %w: its manifest in %s reaches seq %d, but seq %d was durable; records in between are lost here",
			in.Symbol, record.ErrCorrupt, dir, m.LastSeq, in.DurableSeq)
	}
	if err := dropOrphans(fs, dir, names, m); err != nil || !flushed {
		return nil, err
	}
	slices.Sort(names)
	for i := range m.Tables {
		if _, found := slices.BinarySearch(names, m.Tables[i].Name()); !found && report != nil { // readers then meet damage, and repair it
			if err := durable.WriteFile(fs, fs.PathJoin(dir, m.Tables[i].Name()), nil); err != nil {
				return nil, err
			}
		}
		err := m.Tables[i].stat(fs, fs.PathJoin(dir, m.Tables[i].Name()))
		if report != nil && errors.As(err, new(*sstable.CorruptError)) {
			report(err)
		} else if err != nil {
			return nil, err
		}
	}
	return m, nil
}

// dropOrphans deletes what a crash left behind: temporary files, and tables that m does
// not name.
func dropOrphans(fs vfs.FS, dir string, names []string, m *Manifest) error {
	live := make(map[string]bool, len(m.Tables))
	for i := range m.Tables {
		live[m.Tables[i].Name()] = true
	}
	for _, name := range names {
		orphan := strings.HasSuffix(name, durable.TempSuffix) || IsTable(name) && !live[name]
		if !orphan {
			continue
		}
		if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
			return fmt.Errorf("file %s: remove: %w", fs.PathJoin(dir, name), err)
		}
	}
	return nil
}

func listDir(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("directory %s: list: %w", dir, err)
	}
	slices.Sort(names)
	return names, nil
}

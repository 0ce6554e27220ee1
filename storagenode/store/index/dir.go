package index

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"

	"github.com/cockroachdb/errors/oserror"

	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// Version is that of the files, and of the keys in them. An index of another version is built again.
const Version = 1

const manifestName = "MANIFEST"

// manifest is the JSON in the file MANIFEST.
type manifest struct {
	Version  int
	LastFile uint64
	Runs     []listedRun
	Streams  []Filed
}

// Filed says how far the files have a stream's records.
type Filed struct {
	Name   string
	Since  uint64
	Number uint32
	// Through is a seq that was durable in the shard. After a crash, others may take the place of later records.
	Through uint64
}

// Opened is what Open has found.
type Opened struct {
	Streams    []Filed
	LastNumber uint32 // no run has a higher stream
	Discarded  error  // why the files were deleted; nil if they were not
}

// Open opens the index in a directory. If its files are damaged or incomplete, the index is empty.
func Open(o Options) (*Index, Opened) {
	x := &Index{Options: o, current: new(Snapshot), filed: map[uint32]uint64{}}
	x.current.holders.Store(1)
	opened, err := x.load()
	if err != nil {
		x.Reset()
		opened = Opened{Discarded: err}
	}
	x.removeUnlisted()
	return x, opened
}

func (x *Index) load() (opened Opened, err error) {
	text, err := durable.ReadSealed(x.FS, x.FS.PathJoin(x.Dir, manifestName))
	if oserror.IsNotExist(err) {
		return opened, nil
	}
	var m manifest
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		return opened, err
	}
	if m.Version != Version {
		return opened, fmt.Errorf("it has version %d, and this release writes %d", m.Version, Version)
	}
	x.lastFile.Store(m.LastFile)
	for _, listed := range m.Runs {
		r, err := openRun(x.FS, x.Dir, listed)
		if err != nil {
			return opened, err
		}
		x.change(func(l *lists) { l.files = append(slices.Clip(l.files), r) })
		opened.LastNumber = max(opened.LastNumber, r.HighStream)
	}
	for _, s := range m.Streams {
		x.filed[s.Number], opened.LastNumber = s.Through, max(opened.LastNumber, s.Number)
	}
	opened.Streams = m.Streams
	return opened, nil
}

// removeUnlisted deletes what a crash has left behind.
func (x *Index) removeUnlisted() {
	names, _ := x.FS.List(x.Dir) // there may be no directory
	files := x.lists().files
	for _, name := range names {
		isListed := name == manifestName || slices.ContainsFunc(files, func(r *Run) bool { return r.listed.Name == name })
		if !isListed {
			x.remove(name)
		}
	}
}

// remove deletes a file. If that fails, the next Open does it.
func (x *Index) remove(name string) { _ = x.FS.Remove(x.FS.PathJoin(x.Dir, name)) }

// Reset empties the index.
func (x *Index) Reset() {
	x.memoryMu.Lock()
	defer x.memoryMu.Unlock()
	x.filesMu.Lock()
	defer x.filesMu.Unlock()
	x.remove(manifestName)
	_ = durable.SyncDir(x.FS, x.Dir) // there may be no directory
	for _, r := range x.lists().files {
		x.remove(r.listed.Name)
	}
	x.filed = map[uint32]uint64{}
	x.change(func(l *lists) { *l = lists{} })
}

// Close notes which records have become durable since the last file was written, so that the next start need not index them
// again. Snapshots stay valid until they are released.
func (x *Index) Close() {
	x.filesMu.Lock()
	defer x.filesMu.Unlock()
	if len(x.filed) > 0 {
		_ = x.writeManifest(x.lists().files, x.filed) // the old one is right too
	}
	x.change(func(l *lists) { *l = lists{} })
}

func (x *Index) writeManifest(files []*Run, filed map[uint32]uint64) error {
	m, streams := manifest{Version: Version, LastFile: x.lastFile.Load()}, x.Streams()
	for _, r := range files {
		m.Runs = append(m.Runs, r.listed)
	}
	maps.DeleteFunc(filed, func(number uint32, _ uint64) bool { return streams[number].Name == "" })
	for _, number := range slices.Sorted(maps.Keys(filed)) {
		s := streams[number]
		m.Streams = append(m.Streams, Filed{s.Name, s.Since, number, min(filed[number], s.Durable)})
	}
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return durable.ReplaceFile(x.FS, x.FS.PathJoin(x.Dir, manifestName), durable.Seal(text))
}

// Spill writes the runs in memory into one file, if they are large enough. It calls wrote after each piece, and stops if that fails.
func (x *Index) Spill(wrote func(bytes int) error) error {
	if !x.NeedsSpill() {
		return nil
	}
	x.memoryMu.Lock()
	x.change(func(l *lists) { l.spilling, l.memory = slices.Concat(l.spilling, l.memory), nil })
	parts := x.lists().spilling
	x.memoryMu.Unlock()
	if len(parts) == 0 { // after a Reset
		return nil
	}
	if !x.HasRoom(sizeOf(parts)) {
		return syscall.ENOSPC
	}
	return x.replace(parts, x.Streams(), wrote)
}

// Compact merges the files of one tier, or rewrites or deletes one file whose records are mostly trimmed. It reports whether it has
// found such work. An error may wrap ErrDamaged.
func (x *Index) Compact(wrote func(bytes int) error) (isDone bool, err error) {
	s := x.Snapshot()
	defer s.Release()
	if len(s.files) == 0 {
		return false, nil
	}
	streams := x.Streams()
	for _, r := range s.files {
		share := streams.keptShare(r)
		if share == 0 {
			return true, x.install([]*Run{r}, nil)
		}
		if share < 0.5 && x.HasRoom(r.size()/2) {
			return true, x.replace([]*Run{r}, streams, wrote)
		}
	}
	parts := fullTier(s.files, x.tierOfFile)
	if parts == nil || !x.HasRoom(sizeOf(parts)) {
		return false, nil
	}
	return true, x.replace(parts, streams, wrote)
}

// replace merges runs into a file that takes their place.
func (x *Index) replace(parts []*Run, streams Streams, wrote func(bytes int) error) error {
	if err := durable.MakeDir(x.FS, x.Dir); err != nil {
		return err
	}
	name := fmt.Sprintf("%08d.run", x.lastFile.Add(1))
	listed, err := writeRun(x.FS, x.Dir, name, parts, streams, wrote)
	var merged *Run
	if err == nil {
		merged, err = openRun(x.FS, x.Dir, listed)
	}
	if err != nil {
		x.remove(name)
		return err
	}
	if err = x.install(parts, merged); err != nil {
		merged.unmap()
		x.remove(name)
	}
	return err
}

var errReset = errors.New("the index was emptied meanwhile")

// install puts a file, unless it is nil, in the place of runs.
func (x *Index) install(parts []*Run, merged *Run) error {
	x.filesMu.Lock()
	defer x.filesMu.Unlock()
	now := x.lists()
	isSpill := slices.Contains(now.spilling, parts[0])
	if !isSpill && !slices.Contains(now.files, parts[0]) {
		return errReset
	}
	files, filed := without(now.files, parts), maps.Clone(x.filed)
	if merged != nil {
		files = append(files, merged)
	}
	if isSpill {
		for _, r := range parts {
			for _, s := range r.spans {
				filed[s.Stream] = max(filed[s.Stream], s.Last)
			}
		}
	}
	if err := x.writeManifest(files, filed); err != nil {
		return err
	}
	x.filed = filed
	x.change(func(l *lists) { l.files, l.spilling = files, without(l.spilling, parts) })
	if !isSpill {
		for _, r := range parts {
			x.remove(r.listed.Name)
		}
	}
	return nil
}

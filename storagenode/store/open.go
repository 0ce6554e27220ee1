package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

const lockFile = "LOCK"

// Open opens the shard in dir, or creates an empty one. It locks the directory against other processes and deletes
// files that no manifest names. If data that a manifest names is missing, it fails with an error that wraps
// record.ErrCorrupt. After a successful Open, the caller replays its log from DurableIndex()+1.
func Open(fs vfs.FS, dir string, opts Options) (*Shard, error) {
	s := &Shard{fs: fs, dir: dir, opts: opts.withDefaults()}
	s.cache = &tableCache{fs: fs, max: s.opts.OpenTablesMax}
	s.work.init()
	if err := sharddir.Make(fs, dir); err != nil {
		return nil, fmt.Errorf("store %s: %w", dir, err)
	}
	lock, err := fs.Lock(fs.PathJoin(dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("store %s: lock: another process has it open: %w", dir, err)
	}
	s.lock = lock
	if err := s.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("store %s: %w", dir, err), lock.Close())
	}
	s.indexer.open(s)
	s.work.start(s)
	s.indexer.start(&s.work)
	return s, nil
}

func (s *Shard) load() error {
	if err := s.loadFaults(); err != nil {
		return err
	}
	var report func(error)
	if s.opts.Peers != nil {
		report = s.noteDamage
	}
	state, manifests, err := sharddir.OpenDamaged(s.fs, s.dir, report)
	if err == nil {
		err = s.loadWritten()
	}
	if err != nil {
		return err
	}
	s.state, s.listIndex = state, state.OwnedIndex
	s.covered.Store(state.Covered)
	s.savedList.Store(state.OwnedIndex)
	s.applied.Store(state.Covered)
	set := &ownedSet{bySymbol: newLayered[record.Symbol](len(manifests))}
	for i, m := range manifests {
		listed := &state.Instruments[i]
		in := newInstrument(sharddir.InstrumentPath(s.fs, s.dir, listed.Symbol), listed.Symbol, listed.Since)
		if m != nil {
			s.adopt(in, m)
		} else if q, is := state.Quiet[in.sym]; is {
			if err := s.adoptQuiet(in, q); err != nil {
				return fmt.Errorf("instrument %s: %w", in.sym, err)
			}
		}
		set.add(in)
	}
	state.Quiet = nil
	if set.moves, err = parseMoves(state.Moves); err != nil {
		return err
	}
	if set.identity, err = parseIdentity(state.Identity); err != nil {
		return err
	}
	err = set.setStubs(state.Stubs)
	s.owned.Store(set)
	return err
}

// adopt loads in from its manifest m.
func (s *Shard) adopt(in *instrument, m *sharddir.Manifest) {
	tables := make([]*table, len(m.Tables))
	for i, meta := range m.Tables {
		tables[i] = s.cache.newTable(in.dir, in.sym, meta)
	}
	in.hasDir = true
	in.setDisk(m)
	in.view.Store(viewOf(m, tables))
}

func (o *ownedSet) add(in *instrument) {
	o.bySymbol.base[in.sym] = in
	o.sorted = append(o.sorted, in)
	if !IsReserved(in.sym) {
		o.listed = append(o.listed, in)
	}
}

package store

import (
	"fmt"
	"slices"
	"sort"
	"sync"

	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// Snapshot is the state of all instruments at one Raft index. Only one goroutine at a
// time may call its methods.
type Snapshot struct {
	shard      *Shard
	index      uint64
	ownedIndex uint64
	set        *ownedSet
	cuts       []*cut

	mu   sync.Mutex
	held []*table // tables whose files must not be deleted
}

type cut struct {
	in *instrument
	v  *view // without open batches; its tables are held
}

// Snapshot captures the state at AppliedIndex without I/O. The caller must release it.
// FSM goroutine only.
func (s *Shard) Snapshot() *Snapshot {
	set := s.owned.Load()
	c := &Snapshot{shard: s, set: set, index: s.applied.Load(), cuts: make([]*cut, 0, len(set.sorted))}
	s.stateMu.Lock()
	c.ownedIndex = s.listIndex
	s.stateMu.Unlock()
	for _, in := range set.sorted {
		v := in.capture()
		for !c.holdAll(v.tables) { // a compaction has replaced one in the meantime
			v = in.capture()
		}
		c.cuts = append(c.cuts, &cut{in, v})
	}
	return c
}

// holdAll holds all of the tables, or none if one is gone.
func (c *Snapshot) holdAll(tables []*table) bool {
	for i, t := range tables {
		if !t.hold() {
			for _, t := range tables[:i] {
				t.drop()
			}
			return false
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = append(c.held, tables...)
	return true
}

// Index returns the Raft index of the snapshot.
func (c *Snapshot) Index() uint64 { return c.index }

// Release frees the tables and the memory that the snapshot holds. It may be called
// twice.
func (c *Snapshot) Release() {
	c.mu.Lock()
	held := c.held
	c.held, c.cuts, c.set = nil, nil, nil
	c.mu.Unlock()
	for _, t := range held {
		t.drop()
	}
}

// Persist first makes the snapshot durable in the shard itself, so that DurableIndex
// reaches Index. Then it writes the snapshot to dir: hard links to tables, manifests at
// exactly Index (links too, where the live ones are equal), QUIET, and last the file SNAPSHOT,
// which lists all others with size and CRC32C.
//
// dir must not exist. Its parent must exist, on the shard's file system. The shard must
// stay open until Persist returns. After an error, dir may exist in part, without
// SNAPSHOT.
func (c *Snapshot) Persist(dir string) (sharddir.Listing, error) {
	s := c.shard
	fs := s.fs
	if _, err := fs.Stat(dir); err == nil {
		return sharddir.Listing{}, fmt.Errorf("snapshot directory %s: it exists already", dir)
	}
	if err := sharddir.Make(fs, dir); err != nil {
		return sharddir.Listing{}, fmt.Errorf("snapshot: %w", err)
	}
	if err := s.saveList(c.ownedIndex); err != nil {
		return sharddir.Listing{}, err
	}
	quiet, others := s.splitQuiet(c.set, c.cuts)
	parts := make([][]sharddir.ListedFile, len(others))
	rests := s.newRests()
	if err := rests.each(len(others), func(i int) (err error) {
		parts[i], err = c.persistCut(others[i], dir)
		return err
	}); err != nil {
		return sharddir.Listing{}, err
	}
	files, err := c.persistQuiet(quiet, dir)
	if err != nil {
		return sharddir.Listing{}, err
	}
	if err := s.checkpoint(c.index); err != nil {
		return sharddir.Listing{}, err
	}
	// The directories are synced last, so that the file system can commit all their links at once.
	if err := rests.each(len(others), func(i int) error {
		if len(parts[i]) == 0 {
			return nil
		}
		return durable.SyncDir(fs, sharddir.InstrumentPath(fs, dir, others[i].in.sym))
	}); err != nil {
		return sharddir.Listing{}, fmt.Errorf("snapshot: %w", err)
	}
	l, err := c.finish(dir, append(slices.Concat(parts...), files...))
	if err == nil {
		s.metrics.snapshots.Add(1)
	}
	return l, err
}

// persistQuiet makes the quiet streams durable, and writes them to the snapshot directory.
func (c *Snapshot) persistQuiet(cuts []*cut, dir string) ([]sharddir.ListedFile, error) {
	content, err := c.shard.saveQuiet(cuts)
	if err != nil || len(cuts) == 0 {
		return nil, err
	}
	if content == nil {
		content = encodeQuiet(cuts)
	}
	file, err := content.Write(c.shard.fs, dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	return []sharddir.ListedFile{file}, nil
}

// finish writes SHARD, and SNAPSHOT once everything else is durable.
func (c *Snapshot) finish(dir string, files []sharddir.ListedFile) (sharddir.Listing, error) {
	fs := c.shard.fs
	state := &sharddir.State{OwnedIndex: c.ownedIndex, Covered: c.index, Stubs: c.set.stubs, Moves: c.set.moves.encoded, Identity: c.set.identity.encoded, Earlier: &c.shard.stubList}
	for _, cut := range c.cuts {
		state.Instruments = append(state.Instruments, sharddir.Instrument{Symbol: cut.in.sym, Since: cut.in.since, DurableSeq: cut.v.lastSeq})
	}
	file, err := state.Write(fs, dir)
	if err != nil {
		return sharddir.Listing{}, fmt.Errorf("snapshot: %w", err)
	}
	l := sharddir.Listing{Index: c.index, Files: append(files, file)}
	if err := l.Write(fs, dir); err != nil {
		return sharddir.Listing{}, fmt.Errorf("snapshot: %w", err)
	}
	return l, nil
}

// persistCut makes one instrument durable and writes its part of the snapshot
// directory. The caller must sync the instrument's directory there.
func (c *Snapshot) persistCut(cut *cut, dir string) ([]sharddir.ListedFile, error) {
	s, fs, in, v := c.shard, c.shard.fs, cut.in, cut.v
	in.dirMu.RLock()
	defer in.dirMu.RUnlock()
	tables, whole, err := c.settle(cut)
	if err != nil {
		return nil, err
	}
	if v.index == in.since { // no entry has changed it since it was put on the list
		return nil, nil
	}
	to := sharddir.InstrumentPath(fs, dir, in.sym)
	if err := fs.MkdirAll(to, durable.DirMode); err != nil {
		return nil, fmt.Errorf("snapshot: directory %s: make: %w", to, err)
	}
	var files []sharddir.ListedFile
	metas := make([]sharddir.Table, 0, len(tables)+1)
	list := func(meta sharddir.Table) {
		metas = append(metas, meta)
		files = append(files, meta.Listed(in.sym))
	}
	for _, t := range tables {
		if t.meta.Last <= v.trimmed() {
			continue
		}
		if err := fs.Link(t.path, fs.PathJoin(to, t.meta.Name())); err != nil {
			return nil, fmt.Errorf("snapshot: table %s: link into %s: %w", t.path, to, err)
		}
		list(t.meta)
	}
	if !whole {
		meta, err := writeTable(s, to, in, v, v.flushedSeq, v.flushedChain)
		if err != nil {
			return nil, fmt.Errorf("snapshot: %w", err)
		}
		list(meta)
	}
	file, err := v.manifest(in.sym, metas).Link(fs, in.dir, to)
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	return append(files, file), nil
}

// settle makes the cut durable in the shard and returns tables that hold its records. If whole is false, the remaining
// records are in the cut's runs. Usually settle returns the live tables. It falls back on the cut's own tables if a
// flush or compaction has since written a table that extends beyond the cut, or if records of the cut were trimmed.
func (c *Snapshot) settle(cut *cut) (tables []*table, whole bool, err error) {
	in, v := cut.in, cut.v
	in.diskMu.Lock()
	defer in.diskMu.Unlock()
	if err := c.shard.flushLocked(in, v); err != nil {
		return nil, false, err
	}
	live := in.view.Load().tables // they change only under diskMu
	n := sort.Search(len(live), func(i int) bool { return live[i].meta.Last >= v.lastSeq }) + 1
	if n <= len(live) && live[n-1].meta.Last == v.lastSeq && live[0].meta.First <= v.trimmed()+1 && c.holdAll(live[:n]) {
		return live[:n], true, nil
	}
	return v.tables, v.flushedSeq == v.lastSeq, nil
}

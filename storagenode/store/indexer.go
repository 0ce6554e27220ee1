package store

import (
	"cmp"
	"errors"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/index"
)

const (
	indexDir = "index"
	// buildsInASpill is about how many runs of the background make one file. So each has 32,768 records by default.
	buildsInASpill = 4
	// catchUpRecordsMax is how many records a search indexes itself. With more to do, the shard counts as behind.
	catchUpRecordsMax = 1 << 19
)

// indexer feeds the index. Appends only mark their streams as grown. The background indexes the new records once they are many,
// and a search indexes the rest before it begins.
type indexer struct {
	shard      *Shard
	runs       *index.Index
	numbered   atomic.Pointer[layered[uint32]] // the streams of set, by their numbers in the index
	isBuilding atomic.Bool                     // the index has not come near the streams' ends since the start, or since a reset

	builds, spills, merges bell

	grownMu    sync.Mutex
	grown      []*instrument // guarded by grownMu, like grownBytes
	grownBytes int64

	// mu is held while a run is built. Lock order: mu, then grownMu and the locks of runs.
	mu         sync.Mutex
	set        *ownedSet // nil after Close
	lastNumber uint32
	behind     []*instrument // the streams with records that are not indexed, as far as they were taken from grown
	builder    index.Builder
	resets     atomic.Uint64 // read without mu by merges
}

// indexing is a stream's state in the indexer.
type indexing struct {
	number  [1]uint32     // set once, under indexer.mu; an array, to serve as index.Range.Streams
	isGrown bool          // it is in indexer.grown; guarded by grownMu
	skipped atomic.Uint64 // the last seq that was trimmed before it was indexed

	// Guarded by indexer.mu.
	through  uint64 // the index has all untrimmed records up to this seq
	isBehind bool   // it is in indexer.behind
	err      error  // why the next record could not be read
}

// bell wakes a goroutine.
type bell chan struct{}

func (b bell) ring() {
	select {
	case b <- struct{}{}:
	default:
	}
}

// open continues the index in the shard's directory, or begins a new one.
func (x *indexer) open(s *Shard) {
	x.shard = s
	x.builds, x.spills, x.merges = make(bell, 1), make(bell, 1), make(bell, 1)
	var opened index.Opened
	x.runs, opened = index.Open(index.Options{FS: s.fs, Dir: s.path(indexDir), SpillBytes: s.opts.IndexSpillBytes, Streams: x.streams, HasRoom: s.hasRoomFor})
	x.lastNumber = opened.LastNumber
	set, damage := s.owned.Load(), opened.Discarded
	for _, filed := range opened.Streams {
		sym, _ := record.MakeSymbol(filed.Name)
		in := set.bySymbol.get(sym)
		if in == nil || in.since != filed.Since {
			continue
		}
		in.indexing.number[0], in.indexing.through = filed.Number, filed.Through
		if filed.Through > in.view.Load().lastSeq {
			damage = errors.New("it has records that the shard lacks")
		}
	}
	x.follow(set)
	x.isBuilding.Store(x.backlog(bySearch) > catchUpRecordsMax)
	if damage != nil {
		x.reset(damage)
	}
}

func (x *indexer) start(w *work) {
	serve := func(b bell, do func()) {
		for {
			do()
			select {
			case <-b:
			case <-w.interrupted:
				return
			}
		}
	}
	w.wg.Go(func() { serve(x.builds, x.buildAll) })
	w.wg.Go(func() { serve(x.spills, x.spill) })
	w.wg.Go(func() { serve(x.merges, x.mergeAll) })
}

func (x *indexer) close() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.set = nil
	x.runs.Close()
}

// buildRecords is the size of a run that the background builds.
func (x *indexer) buildRecords() uint64 {
	return uint64(max(1, x.shard.opts.IndexSpillBytes/buildsInASpill/record.Size))
}

// noteGrown is called after a stream has got new records.
func (x *indexer) noteGrown(in *instrument, bytes int64) {
	if IsReserved(in.sym) {
		return
	}
	x.grownMu.Lock()
	defer x.grownMu.Unlock()
	if !in.indexing.isGrown {
		in.indexing.isGrown, x.grown = true, append(x.grown, in)
	}
	x.grownBytes += bytes
	if x.grownBytes >= int64(x.buildRecords())*record.Size {
		x.grownBytes = 0
		x.builds.ring()
	}
}

// follow turns to a new list of streams. The caller holds mu.
func (x *indexer) follow(set *ownedSet) {
	var numbered layered[uint32]
	if hasOnlyGrown := x.set != nil && x.set.original() == set.original(); hasOnlyGrown {
		numbered = x.numbered.Load().extended()
		x.number(set.extension.added[len(x.set.extension.added):], numbered.added)
	} else {
		for _, in := range x.behind {
			in.indexing.isBehind = false
		}
		numbered, x.behind = newLayered[uint32](len(set.listed)), nil
		x.number(set.listed, numbered.base)
	}
	x.set = set
	x.numbered.Store(&numbered)
}

// number enters streams under their numbers, and gives new ones theirs.
func (x *indexer) number(streams []*instrument, numbered map[uint32]*instrument) {
	for _, in := range streams {
		if in.indexing.number[0] == 0 {
			x.lastNumber++
			in.indexing.number[0] = x.lastNumber
		}
		numbered[in.indexing.number[0]] = in
		x.noteBehind(in)
	}
}

func (x *indexer) noteBehind(in *instrument) {
	if !in.indexing.isBehind && in.unindexed() > 0 {
		in.indexing.isBehind, x.behind = true, append(x.behind, in)
		if last := len(x.behind) - 1; in.sym == accountStream { // it has the catalog, which every reader needs
			x.behind[0], x.behind[last] = in, x.behind[0]
		}
	}
}

// unindexed returns how many records the index lacks. The caller holds indexer.mu.
func (in *instrument) unindexed() uint64 {
	v := in.view.Load()
	return v.lastSeq - min(v.lastSeq, max(in.indexing.through, v.trimmed()))
}

// refresh brings set and behind up to date. The caller holds mu.
func (x *indexer) refresh() {
	x.grownMu.Lock()
	defer x.grownMu.Unlock()
	if set := x.shard.owned.Load(); set != x.set { // under grownMu, so it is at least as new as the grown streams
		x.follow(set)
	}
	for _, in := range x.grown {
		in.indexing.isGrown = false
		if x.set.bySymbol.get(in.sym) == in {
			x.noteBehind(in)
		}
	}
	clear(x.grown)
	x.grown = x.grown[:0]
}

// builder says who indexes.
type builder uint8

const (
	bySearch builder = iota
	byBackground
)

// takes reports whether a builder indexes a stream. No search waits for one that is arriving.
func (x *indexer) takes(by builder, in *instrument) bool {
	return by == byBackground || !x.set.moves.arriving[in.sym]
}

// backlog returns how many records a builder has to index. It leaves out the streams that cannot be read, so that they hold up no
// other. The caller holds mu.
func (x *indexer) backlog(by builder) (records uint64) {
	for _, in := range x.behind {
		if x.takes(by, in) && in.indexing.err == nil {
			records += in.unindexed()
		}
	}
	return records
}

// build adds one run, and returns its number of records. The caller holds mu.
func (x *indexer) build(by builder) (records uint64) {
	if x.runs.IsFull() {
		return 0
	}
	x.builder.Yields = by == byBackground
	for _, in := range x.behind {
		if x.takes(by, in) {
			records += x.read(in, x.buildRecords()-records)
		}
		if records == x.buildRecords() {
			break
		}
	}
	x.behind = slices.DeleteFunc(x.behind, func(in *instrument) bool {
		in.indexing.isBehind = in.unindexed() > 0
		return !in.indexing.isBehind
	})
	if run := x.builder.Finish(); run != nil {
		x.runs.Add(run)
	}
	if x.runs.NeedsSpill() {
		x.spills.ring()
	}
	return records
}

// read gives the builder a stream's next records, and returns their number.
func (x *indexer) read(in *instrument, recordsMax uint64) (records uint64) {
	state, v := &in.indexing, in.view.Load()
	if state.through < v.trimmed() {
		state.through = v.trimmed()
		state.skipped.Store(state.through)
	}
	it := Iterator{shard: x.shard, in: in, next: state.through + 1, to: min(v.lastSeq, state.through+recordsMax), left: math.MaxUint64}
	defer it.Close()
	for it.Next() {
		x.builder.Add(state.number[0], it.Records())
		records += uint64(len(it.Records()))
	}
	state.through, state.err = state.through+records, it.Err()
	if errors.Is(state.err, rpcerr.ErrTrimmed) { // just now; the next call skips the records
		state.err = nil
	}
	return records
}

func (x *indexer) buildAll() {
	for x.buildNext() && !x.shard.work.isInterrupted() {
		runtime.Gosched()
	}
}

func (x *indexer) buildNext() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.refresh()
	if x.isBuilding.Load() && x.backlog(bySearch) <= catchUpRecordsMax {
		x.isBuilding.Store(false)
	}
	return x.backlog(byBackground) >= min(x.buildRecords(), catchUpRecordsMax) && x.build(byBackground) > 0
}

// paced returns what the index calls as it writes a file.
func (x *indexer) paced(p *pace) func(bytes int) error {
	return func(bytes int) error {
		p.wrote(bytes)
		if x.shard.work.isInterrupted() {
			return errClosed
		}
		return nil
	}
}

func (x *indexer) spill() {
	for x.runs.NeedsSpill() {
		if err := x.runs.Spill(x.paced(x.shard.newPace(flushPace, x.runs.IsFull))); err != nil {
			x.shard.metrics.indexFailures.Add(1)
			if !x.shard.work.pause(x.shard.opts.FullDiskRetry) {
				return
			}
		}
		x.builds.ring()
		x.merges.ring()
	}
}

// mergeAll gives up at an error. The next spill or snapshot makes it try again.
func (x *indexer) mergeAll() {
	for !x.shard.work.isInterrupted() {
		resets := x.resets.Load()
		isDone, err := x.runs.Compact(x.paced(x.shard.paceOfCompaction()))
		if errors.Is(err, index.ErrDamaged) {
			x.discard(resets, err)
		} else if err != nil {
			x.shard.metrics.indexFailures.Add(1)
		}
		if !isDone || err != nil {
			return
		}
	}
}

// reset begins the index anew. The caller holds mu.
func (x *indexer) reset(damage error) {
	x.runs.Reset()
	x.resets.Add(1)
	x.shard.metrics.indexRebuilds.Add(1)
	for _, in := range x.set.listed {
		in.indexing.through = 0
		x.noteBehind(in)
	}
	x.isBuilding.Store(x.backlog(bySearch) > catchUpRecordsMax)
	x.builds.ring()
	x.shard.opts.OnIndexDiscarded(damage)
}

// streams serves index.Options. It states only trims that are durable, because a crash must not bring back records whose entries
// are gone.
func (x *indexer) streams() index.Streams {
	numbered := *x.numbered.Load()
	all := make(index.Streams, numbered.len())
	for number, in := range numbered.all() {
		s := index.Stream{Name: in.sym.String(), Since: in.since, Trimmed: in.savedTrim(), Durable: in.savedSeq()}
		if s.Trimmed < in.indexing.skipped.Load() {
			s.Durable = 0
		}
		all[number] = s
	}
	return all
}

// coverage is the index for one search. It must be released.
type coverage struct {
	*index.Snapshot
	set      *ownedSet
	numbered layered[uint32]
	lags     []lag // of the served streams; empty unless the index is being built, or records cannot be read
	resets   uint64
}

// lag says that the index lacks the records of a stream after a seq.
type lag struct {
	in      *instrument
	through uint64
	err     error
}

// cover returns the index with all records that were appended before the call, but for its lags.
func (x *indexer) cover() (coverage, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.set == nil {
		return coverage{}, rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the shard is closed")
	}
	x.refresh()
	c := coverage{set: x.set, numbered: *x.numbered.Load(), resets: x.resets.Load()}
	if len(x.behind) > 0 {
		c.lags = x.catchUp()
	}
	c.Snapshot = x.runs.Snapshot()
	return c, nil
}

// catchUp indexes the served streams up to their present ends, unless that is too much. The caller holds mu.
func (x *indexer) catchUp() (lags []lag) {
	type goal struct {
		in  *instrument
		seq uint64
	}
	var goals []goal
	for _, in := range x.behind {
		if x.takes(bySearch, in) {
			goals = append(goals, goal{in, in.view.Load().lastSeq})
		}
	}
	isReached := func(g goal) bool { return g.in.indexing.through >= g.seq || g.in.unindexed() == 0 }
	// More records may arrive meanwhile, so the loop has a bound of its own.
	for done := uint64(0); len(goals) > 0 && done <= 2*catchUpRecordsMax && x.backlog(bySearch) <= catchUpRecordsMax; {
		records := x.build(bySearch)
		goals, done = slices.DeleteFunc(goals, isReached), done+records
		if records == 0 {
			break
		}
	}
	for _, g := range goals {
		lags = append(lags, lag{g.in, g.in.indexing.through, g.in.indexing.err})
		x.builds.ring()
	}
	return lags
}

// check fails if the index lacks records of a stream for which covers is true.
func (c *coverage) check(covers func(record.Symbol) bool) error {
	for _, l := range c.lags {
		if covers(l.in.sym) {
			return cmp.Or(l.err, error(rpcerr.New(storagepb.Code_CODE_UNAVAILABLE,
				"the member is building its index, and has reached seq %d of %d in %s", l.through, l.in.view.Load().lastSeq, l.in.sym)))
		}
	}
	return nil
}

// through returns a seq up to which the index has a stream's records, if it has not all.
func (c *coverage) through(in *instrument) uint64 {
	if c.set.bySymbol.get(in.sym) != in || c.set.moves.arriving[in.sym] {
		return 0
	}
	if i := slices.IndexFunc(c.lags, func(l lag) bool { return l.in == in }); i >= 0 {
		return c.lags[i].through
	}
	return math.MaxUint64
}

// discard begins the index anew after a search or a merge has met damage, unless it was reset since that one began.
func (x *indexer) discard(resetsBefore uint64, damage error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.set != nil && x.resets.Load() == resetsBefore {
		x.reset(damage)
	}
}

// BuildsIndex reports whether searches are refused because the index is being built, as after an upgrade, a reseed or damage.
func (s *Shard) BuildsIndex() bool { return s.indexer.isBuilding.Load() && !s.opts.Disk.Full() }

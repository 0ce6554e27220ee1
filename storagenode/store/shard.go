package store

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// ErrPoisoned is wrapped by the error of every write after the first fatal error.
var ErrPoisoned = errors.New("shard takes no more writes after an error")

// ErrInterrupted is returned by Append and SetOwned if Interrupt ended their wait. The
// entry has had no effect.
var ErrInterrupted = errors.New("interrupted while waiting for room")

// errClosed ends a compaction when the shard is closed.
var errClosed = errors.New("shard is closed")

// Shard holds the instruments of one shard.
type Shard struct {
	fs      vfs.FS
	dir     string
	opts    Options
	lock    io.Closer
	cache   *tableCache
	metrics metrics

	owned     atomic.Pointer[ownedSet]
	applied   atomic.Uint64 // see AppliedIndex
	covered   atomic.Uint64 // copy of state.Covered, for readers
	savedList atomic.Uint64 // and of state.OwnedIndex
	poison    atomic.Pointer[error]
	faults    faults       // see Damage
	memBytes  atomic.Int64 // total of all memtables

	// stateMu guards the file SHARD. Lock order: stateMu before an
	// instrument's locks.
	stateMu      sync.Mutex
	state        *sharddir.State
	stateWritten sharddir.ListedFile
	listIndex    uint64 // of the last entry that has changed the list; after Extend it is above state.OwnedIndex

	stubList sharddir.StubList // for the file SHARD, here and in snapshots

	// quietMu guards the file QUIET. Lock order: quietMu before an instrument's locks.
	quietMu      sync.Mutex
	quietWritten sharddir.ListedFile

	work    work
	indexer indexer
	trims   trimCache
	catalog atomic.Pointer[catalogMarks]
}

// ownedSet is the list of the shard's instruments. It never changes once it is
// published.
type ownedSet struct {
	bySymbol layered[record.Symbol]
	sorted   []*instrument
	listed   []*instrument // sorted, without the reserved streams

	stubs        sharddir.Stubs
	lastReleased *sharddir.Manifest // the stub with the latest record among those that are not on the list, or nil

	moves    moves
	identity identity

	extension extension
}

// find returns an instrument of the shard, or CODE_NOT_OWNER. A shard without any
// instruments is new and will be given its list soon, so find then returns
// CODE_UNAVAILABLE.
func (s *Shard) find(sym record.Symbol) (*instrument, error) {
	owned := s.owned.Load()
	if in := owned.bySymbol.get(sym); in != nil {
		return in, nil
	}
	return nil, s.errNotListed(owned, sym)
}

// errNotListed judges by the set that lacked sym. The shard may have got a newer one since, which lists it.
func (s *Shard) errNotListed(owned *ownedSet, sym record.Symbol) error {
	e := rpcerr.New(storagepb.Code_CODE_NOT_OWNER, "instrument %s is not on this shard's list; look it up in the shard map", sym)
	if stub := owned.stubs.Find(sym); stub != nil {
		e = rpcerr.New(storagepb.Code_CODE_NOT_OWNER, "instrument %s was delisted and has left this shard, and its records are in %s; to list it again, put it back on this shard's list", sym, stub.Trim.Where)
	} else if !owned.isAssigned() && !owned.hasReserved() { // a shard with only patterns gets deliveries, but no assignment
		e = rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "the shard has not been assigned its instruments yet, such as %s", sym)
	}
	s.metrics.refused(e.Code)
	e.Instrument = sym.String()
	return e
}

// AppliedIndex returns the highest Raft index that was passed to SetOwned, OpenStream, Append, Trim or Advance. After
// Open it is DurableIndex. Instruments may be ahead of it until the log has been replayed.
func (s *Shard) AppliedIndex() uint64 { return s.applied.Load() }

// Advance raises AppliedIndex for an entry that concerns no instrument. FSM goroutine
// only.
func (s *Shard) Advance(index uint64) { s.noteApplied(index) }

// DurableIndex returns the Raft index up to which the directory holds the effect of
// every log entry, even after a crash right now. The log may drop these entries. Flush
// and Snapshot.Persist advance it.
func (s *Shard) DurableIndex() uint64 { return s.covered.Load() }

// HighestIndex returns the Raft index of the latest entry whose effect the shard holds.
// Right after Open this may be above DurableIndex, because instruments are flushed one
// by one. A log that ends before it has lost entries. Call it on the FSM goroutine, or
// before that starts.
func (s *Shard) HighestIndex() uint64 {
	s.stateMu.Lock()
	highest := max(s.applied.Load(), s.state.HighestIndex())
	s.stateMu.Unlock()
	for _, in := range s.owned.Load().sorted {
		highest = max(highest, in.view.Load().index)
	}
	return highest
}

func (s *Shard) noteApplied(index uint64) {
	if index > s.applied.Load() { // only the FSM goroutine writes
		s.applied.Store(index)
	}
}

// fail poisons the shard. It passes the first error to OnFatal on a new goroutine,
// because the caller may hold locks that OnFatal needs.
func (s *Shard) fail(err error) {
	if errors.Is(err, errClosed) || !s.poison.CompareAndSwap(nil, &err) {
		return
	}
	s.work.wakeAll()
	go s.opts.OnFatal(err)
}

// writable returns an error once the shard has failed.
func (s *Shard) writable() error {
	if p := s.poison.Load(); p != nil {
		return fmt.Errorf("store %s: %w: %w", s.dir, ErrPoisoned, *p)
	}
	return nil
}

// Interrupt ends all waits of Append and SetOwned, current and future, and stops
// retrying flushes to a full disk. It is the first step of an orderly shutdown. Any
// goroutine may call it.
func (s *Shard) Interrupt() { s.work.interrupt() }

// Close stops the background work and unlocks the directory. It flushes nothing,
// because the log holds what is in the memtables. For a quick restart, call Flush
// first. Readers may keep using what they hold, but no other method may be called.
func (s *Shard) Close() error {
	s.work.stop()
	s.indexer.close()
	for _, in := range s.owned.Load().sorted {
		in.wake()
	}
	s.cache.closeAll()
	if err := s.lock.Close(); err != nil {
		return fmt.Errorf("store %s: unlock: %w", s.dir, err)
	}
	return nil
}

package store

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

type instrument struct {
	sym      record.Symbol
	dir      string
	since    uint64 // see sharddir.Instrument
	released bool   // it is not on the list, and stands for a stub during one read

	// dirMu is held for reading while the directory is used without diskMu, and for writing to delete it. Lock order:
	// dirMu, then diskMu.
	dirMu sync.RWMutex
	// replaceMu is held by a compaction, trim or repair from choosing tables until they are replaced. Lock order: after
	// dirMu, before diskMu.
	replaceMu sync.Mutex

	// mu serialises the FSM goroutine, flushes and compactions when they replace the
	// view. It is held briefly, never during I/O.
	mu   sync.Mutex
	view atomic.Pointer[view]

	// diskMu serialises writes to the instrument's files. Lock order: diskMu, then mu.
	diskMu sync.Mutex
	// disk is the current manifest. Invariant: it names the tables of view. Without a directory it
	// says where the first table would begin. Guarded by diskMu.
	disk   *sharddir.Manifest
	hasDir bool // guarded by diskMu
	gone   bool // taken off the list; guarded by diskMu

	durableSeq  atomic.Uint64        // last seq of the manifest in the directory
	durableTrim atomic.Uint64        // last trimmed seq of that manifest
	durable     atomic.Uint64        // index of that manifest; since without one
	quiet       atomic.Pointer[view] // what the file QUIET holds, or nil
	queued      atomic.Bool          // in the flush queue
	watch       atomic.Pointer[chan struct{}]
	movedTo     atomic.Pointer[string] // set before a move drops the records: the shard that has them

	indexing indexing
}

func newInstrument(dir string, sym record.Symbol, since uint64) *instrument {
	in := &instrument{sym: sym, dir: dir, since: since, disk: &sharddir.Manifest{Instrument: sym, Index: since}}
	in.view.Store(&view{index: since})
	in.durable.Store(since)
	return in
}

// setDisk notes that m is the current manifest. The caller holds diskMu.
func (in *instrument) setDisk(m *sharddir.Manifest) {
	in.disk = m
	in.durableSeq.Store(m.LastSeq)
	in.durable.Store(m.Index)
	if m.Trim != nil {
		in.durableTrim.Store(m.Trim.Seq)
	}
}

// publish makes v the current view. The caller holds mu.
func (in *instrument) publish(v *view) { in.view.Store(v) }

// capture closes the open batches into a run and returns the current view.
func (in *instrument) capture() *view {
	in.mu.Lock()
	defer in.mu.Unlock()
	v := *in.view.Load()
	v.mem = v.mem.Sealed()
	in.publish(&v)
	return &v
}

// wake closes the channel that Watch returned.
func (in *instrument) wake() {
	if in.watch.Load() == nil {
		return
	}
	if c := in.watch.Swap(nil); c != nil {
		close(*c)
	}
}

// watched returns a channel that the next wake will close.
func (in *instrument) watched() <-chan struct{} {
	for {
		if c := in.watch.Load(); c != nil {
			return *c
		}
		c := make(chan struct{})
		if in.watch.CompareAndSwap(nil, &c) {
			return c
		}
	}
}

func (in *instrument) openStream(index, epoch uint64) (OpenResult, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	v := in.view.Load()
	if index == v.index && index > in.since && epoch != v.epoch {
		return OpenResult{}, in.otherEntry(v, "one that opens epoch %d", epoch)
	}
	if index > v.index { // otherwise a replay
		if epoch <= v.epoch {
			return OpenResult{}, in.fenced(v, "open with epoch %d: epoch %d is open already; use a higher one", epoch, v.epoch)
		}
		next := *v
		next.index, next.epoch = index, epoch
		v = &next
		in.publish(v)
	}
	return OpenResult{Epoch: v.epoch, LastSeq: v.lastSeq, LastRecord: v.lastRecord}, nil
}

// append is Append for one instrument. It returns the views before and after, which are
// the same if the batch was a replay.
func (in *instrument) append(index uint64, b *record.Batch, opens bool) (before, after *view, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	v := in.view.Load()
	switch _, last := b.Ends(); {
	case index == v.index && (v.lastRecord == nil || *v.lastRecord != *last || v.epoch != b.Epoch):
		return v, v, in.otherEntry(v, "a batch of epoch %d, seq %d to %d", b.Epoch, b.FirstSeq, last.Seq)
	case index <= v.index:
		return v, v, nil
	}
	if err := in.check(v, b, opens); err != nil {
		return v, v, err
	}
	next := v.withBatch(index, b)
	in.publish(next)
	return v, next, nil
}

// otherEntry returns the error for a replayed entry that differs from the one already applied at v.index. That means
// the stored records came from another log. Skipping the entry like any other replay would let this replica diverge.
func (in *instrument) otherEntry(v *view, format string, args ...any) error {
	return fmt.Errorf("instrument %s: %w: the log's entry %d is %s, but the store holds the effect of another one there, of epoch %d up to seq %d: replace the member",
		in.sym, record.ErrCorrupt, v.index, fmt.Sprintf(format, args...), v.epoch, v.lastSeq)
}

func (v *view) withBatch(index uint64, b *record.Batch) *view {
	next := *v
	first, last := b.Ends()
	next.index, next.lastSeq, next.lastGlobalSeq, next.lastTime, next.lastRecord = index, last.Seq, last.GlobalSeq, last.Time, last
	if v.lastSeq == 0 {
		next.firstTime = first.Time
	}
	next.epoch, next.chain = b.Epoch, sstable.ChainBatch(v.chain, b)
	next.mem = v.mem.With(b)
	return &next
}

// check returns an error unless b may follow v.
func (in *instrument) check(v *view, b *record.Batch, opens bool) error {
	last := b.LastSeq()
	switch {
	case b.Epoch < v.epoch:
		return in.fenced(v, "a writer with epoch %d has opened the stream; epoch %d may not append any more", v.epoch, b.Epoch)
	case b.Epoch > v.epoch && !opens:
		return in.fenced(v, "epoch %d is not open, epoch %d is; open the stream first", b.Epoch, v.epoch)
	case last <= v.lastSeq:
		e := rpcerr.New(storagepb.Code_CODE_DUPLICATE, "instrument %s: seq %d to %d are stored already, up to %d; continue from %d", in.sym, b.FirstSeq, last, v.lastSeq, v.lastSeq+1)
		e.Instrument, e.LastSeq, e.Epoch, e.ExpectedSeq = in.sym.String(), v.lastSeq, v.epoch, v.lastSeq+1
		return e
	case b.FirstSeq != v.lastSeq+1:
		what := "records before it are missing"
		if b.FirstSeq <= v.lastSeq {
			what = "a part of it is stored already"
		}
		e := rpcerr.New(storagepb.Code_CODE_GAP, "instrument %s: batch of seq %d to %d after seq %d: %s; send a batch that starts at %d", in.sym, b.FirstSeq, last, v.lastSeq, what, v.lastSeq+1)
		e.Instrument, e.ExpectedSeq, e.LastSeq, e.Epoch = in.sym.String(), v.lastSeq+1, v.lastSeq, v.epoch
		return e
	}
	return nil
}

func (in *instrument) fenced(v *view, format string, args ...any) error {
	e := rpcerr.New(storagepb.Code_CODE_FENCED, "instrument %s: %s", in.sym, fmt.Sprintf(format, args...))
	e.Instrument, e.Epoch, e.LastSeq = in.sym.String(), v.epoch, v.lastSeq
	return e
}

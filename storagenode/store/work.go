package store

import (
	"sync"
	"sync/atomic"
	"time"
)

// work runs a shard's two background goroutines. One flushes, the other compacts and
// deletes tables, so a long compaction delays no flush.
type work struct {
	mu   sync.Mutex
	cond *sync.Cond // signals a change of the fields below, or freed memory
	// The queues hold each instrument at most once.
	flushes     []*instrument
	compactions map[*instrument]bool
	largest     bool // the memtables together exceed their limit
	ended       atomic.Bool
	hurried     atomic.Int32              // callers that wait for a flush
	lastGrown   atomic.Pointer[time.Time] // when a memtable last grew, to a millisecond; nil before
	wg          sync.WaitGroup

	interrupted   chan struct{} // closed by interrupt
	interruptOnce sync.Once
}

func (w *work) init() {
	w.cond = sync.NewCond(&w.mu)
	w.compactions = map[*instrument]bool{}
	w.interrupted = make(chan struct{})
}

func (w *work) start(s *Shard) {
	for _, in := range s.owned.Load().sorted {
		if from, to := compactionRange(in.view.Load().tables, s.opts.TableBytesMax); to > from || in.hasTrimmedTables() {
			w.compactions[in] = true
		}
	}
	w.wg.Go(func() { w.runFlushes(s) })
	w.wg.Go(func() { w.runCompactions(s) })
}

func (w *work) stop() {
	w.ended.Store(true)
	w.interrupt()
	w.wg.Wait()
}

func (w *work) interrupt() {
	w.interruptOnce.Do(func() { close(w.interrupted) })
	w.wakeAll()
}

func (w *work) isInterrupted() bool {
	select {
	case <-w.interrupted:
		return true
	default:
		return false
	}
}

// pause sleeps. It returns false if Interrupt was called.
func (w *work) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-w.interrupted:
		return false
	}
}

func (w *work) stopped() bool { return w.ended.Load() }

func (w *work) wakeAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cond.Broadcast()
}

func (w *work) flush(in *instrument) {
	if in.queued.Swap(true) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flushes = append(w.flushes, in)
	w.cond.Broadcast()
}

// flushLargest requests flushes until the memtables together are within their limit.
func (w *work) flushLargest() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.largest {
		w.largest = true
		w.cond.Broadcast()
	}
}

func (w *work) compact(in *instrument) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.compactions[in] = true
	w.cond.Broadcast()
}

// madeRoom makes a waiting Append check the memory again.
func (w *work) madeRoom() { w.wakeAll() }

// waitForRoom blocks while the memtables hold twice their limit or more. It returns
// false if Interrupt ended the wait. After a fatal error it returns true, and the
// caller finds that the shard has failed.
func (w *work) waitForRoom(s *Shard) bool {
	start := time.Now()
	s.metrics.stalls.Add(1)
	w.mu.Lock()
	w.largest = true
	w.cond.Broadcast()
	over := func() bool { return s.memBytes.Load() >= 2*s.opts.MemtableTotalBytesMax }
	for over() && s.poison.Load() == nil && !w.isInterrupted() {
		w.cond.Wait()
	}
	w.mu.Unlock()
	s.metrics.stallNanos.Add(uint64(time.Since(start)))
	return !over() || s.poison.Load() != nil
}

// runFlushes serves the flush queue first, then the limit of all memtables together.
func (w *work) runFlushes(s *Shard) {
	for {
		in, ok := w.nextFlush(s)
		if !ok {
			return
		}
		if in == nil {
			if in = s.largestMemtable(); in == nil {
				continue
			}
		}
		in.queued.Store(false) // a later Append may queue it again
		if err := s.flushInstrument(in); noRoom(err) {
			w.flush(in)
			if !w.pause(s.opts.FullDiskRetry) {
				return
			}
		} else if err != nil {
			return // the shard has failed
		}
	}
}

// nextFlush waits for something to flush. It returns an instrument, or nil for the one
// with the largest memtable.
func (w *work) nextFlush(s *Shard) (*instrument, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		switch {
		case w.stopped() || s.poison.Load() != nil:
			return nil, false
		case len(w.flushes) > 0:
			in := w.flushes[0]
			w.flushes = w.flushes[1:]
			return in, true
		case w.largest:
			if s.memBytes.Load() >= s.opts.flushAtBytes() {
				return nil, true
			}
			w.largest = false
		default:
			w.cond.Wait()
		}
	}
}

func (s *Shard) largestMemtable() *instrument {
	var best *instrument
	var largest int64
	for _, in := range s.owned.Load().sorted {
		if n := in.view.Load().mem.Bytes(); n > largest {
			best, largest = in, n
		}
	}
	return best
}

func (w *work) runCompactions(s *Shard) {
	for {
		in, ok := w.nextCompaction(s)
		if !ok {
			return
		}
		rests, began := s.newRests(), time.Now()
		in.dirMu.RLock()
		s.trimInstrument(in)
		s.compactInstrument(in)
		in.dirMu.RUnlock()
		w.pause(rests.after(time.Since(began)))
	}
}

func (w *work) nextCompaction(s *Shard) (*instrument, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		if w.stopped() || s.poison.Load() != nil {
			return nil, false
		}
		for in := range w.compactions {
			delete(w.compactions, in)
			return in, true
		}
		w.cond.Wait()
	}
}

// Package bell signals new records within the writer's process, so that readers need not poll.
package bell

import (
	"sync"
	"sync/atomic"
	"time"
)

// settle is the delay after which a listener checks for a missed record. The writer uses no memory barrier, so Ring may
// not yet see that somebody waits. After this delay, the stores of both sides are visible.
const settle = time.Millisecond

// Bell is rung by the writer of records. Call Hang before use.
type Bell struct {
	published func() uint64
	over      <-chan struct{}

	awaited atomic.Bool   // the next Ring wakes the listener
	rung    chan struct{} // holds one token at most

	mu   sync.Mutex
	next chan struct{} // closed when listen returns; nil while nobody waits
}

// Hang initialises the bell. published returns the last published record, and over is closed when no more will come.
func (b *Bell) Hang(published func() uint64, over <-chan struct{}) {
	b.published, b.over, b.rung = published, over, make(chan struct{}, 1)
}

// Ring is called after each transaction. While nobody waits it costs a load.
func (b *Bell) Ring() {
	if b.awaited.Load() {
		b.wake()
	}
}

// wake is not inlined, so that Ring is.
//
//go:noinline
func (b *Bell) wake() {
	b.awaited.Store(false)
	select {
	case b.rung <- struct{}{}:
	default:
	}
}

// After returns a channel that is closed when a record after globalSeq is published, or spuriously a little earlier. It
// stays open once over is closed. It costs the next Ring a few microseconds.
func (b *Bell) After(globalSeq uint64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.published() > globalSeq {
		now := make(chan struct{})
		close(now)
		return now
	}
	if b.next == nil {
		b.next = make(chan struct{})
		go b.listen(globalSeq)
	}
	return b.next
}

// listen wakes all waiters as soon as there is a record after globalSeq.
func (b *Bell) listen(globalSeq uint64) {
	b.awaited.Store(true)
	look := time.NewTimer(settle) // started after the store, so that it never fires too early
	defer look.Stop()
	for b.published() <= globalSeq {
		select {
		case <-b.rung: // perhaps for an earlier wait
			b.awaited.Store(true)
			look.Reset(settle)
		case <-look.C:
		case <-b.over:
			return
		}
	}
	b.awaited.Store(false)
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.next)
	b.next = nil
}

// Package bell tells of the next record, so that nobody in the writer's process has to look for it again and again.
package bell

import (
	"sync"
	"sync/atomic"
	"time"
)

// settle is after how long a bell looks whether it has missed a record. The writer does not wait until others see what it
// stores, so a Ring may not see yet that somebody waits. This is long enough for both to be seen.
const settle = time.Millisecond

// Bell is rung by who publishes records. Hang it before use.
type Bell struct {
	published func() uint64
	over      <-chan struct{}

	awaited atomic.Bool   // the next Ring wakes the listener
	rung    chan struct{} // holds one token at most

	mu   sync.Mutex
	next chan struct{} // closed when listen returns; nil while nobody waits
}

// Hang says what is published, and what is closed when nothing more will be.
func (b *Bell) Hang(published func() uint64, over <-chan struct{}) {
	b.published, b.over, b.rung = published, over, make(chan struct{}, 1)
}

// Ring is called after each record. While nobody waits it costs a load.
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

// After returns a channel that is closed once a record after global is published, or a little sooner. It stays open when
// it is over. The next Ring pays for it with some microseconds.
func (b *Bell) After(global uint64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.published() > global {
		now := make(chan struct{})
		close(now)
		return now
	}
	if b.next == nil {
		b.next = make(chan struct{})
		go b.listen(global)
	}
	return b.next
}

// listen tells all who wait as soon as there is a record after global.
func (b *Bell) listen(global uint64) {
	b.awaited.Store(true)
	look := time.NewTimer(settle) // not before, so that it is never too early
	defer look.Stop()
	for b.published() <= global {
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

// Relay calls wake at once for the first record after a pause of at least every, and within every for any other record after
// global. The writer pays for that once in every at most, and never while it is busy. It returns when it is over.
func (b *Bell) Relay(global uint64, every time.Duration, wake func()) {
	for {
		select {
		case <-b.After(global):
		case <-b.over:
			return
		}
		if now := b.published(); now > global {
			global = now
			wake()
			time.Sleep(every)
		}
	}
}

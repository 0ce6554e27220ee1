package transport

import (
	"context"
	"sync"
	"time"
)

// beats sends the heartbeats to all followers at the same instants, at which the process does its other periodic work, too: an
// idle leader spends most of its time on waking up. The library would send each one after a random 1 to 2 tenths of
// the heartbeat timeout.
type beats struct {
	mu      sync.Mutex
	waiting chan struct{} // closed when the heartbeats that wait must go early; may be nil
	hurried int           // reads that wait for the next heartbeats
}

// began is the time from which peer.beat counts.
var began = time.Now()

// wait returns when a heartbeat may go, at the latest at the time until, which counts from began.
func (b *beats) wait(ctx context.Context, until time.Duration) {
	left := until - time.Since(began)
	b.mu.Lock()
	if b.hurried > 0 || left <= 0 {
		b.mu.Unlock()
		return
	}
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	early := b.waiting
	b.mu.Unlock()
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-early:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// Hurry has heartbeats go at once until done is called. A linearizable read waits for their answers.
func (t *Transport) Hurry() (done func()) {
	t.beats.mu.Lock()
	defer t.beats.mu.Unlock()
	t.beats.hurried++
	if t.beats.waiting != nil {
		close(t.beats.waiting)
		t.beats.waiting = nil
	}
	return func() {
		t.beats.mu.Lock()
		defer t.beats.mu.Unlock()
		t.beats.hurried--
	}
}

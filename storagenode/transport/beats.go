package transport

import (
	"context"
	"sync"
	"time"
)

// beats aligns the heartbeats to all followers with the process's other periodic work, because an idle leader spends
// most of its processor time waking up. The library would send each heartbeat after a random 10 to 20% of the heartbeat
// timeout.
type beats struct {
	mu      sync.Mutex
	waiting chan struct{} // closed to release delayed heartbeats early; may be nil
	hurried int           // reads that wait for the next heartbeats
}

// began is the origin of the times in peer.beat.
var began = time.Now()

// wait blocks until began+until, or until Hurry is called.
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

// Hurry sends heartbeats without delay until done is called. Linearizable reads use it, because they wait for the
// answers.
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

// Package lease has the right of one of a pair to accept requests.
package lease

import (
	"sync"
	"sync/atomic"
	"time"
)

// Lease is a paired writer's right to accept requests. The writer rejects requests while its
// Lease is expired, and if it expires during a request, the answer waits for its renewal. It uses the
// monotonic clock and is safe for concurrent use.
type Lease struct {
	until atomic.Pointer[time.Time] // nil once it has ended

	mu      sync.Mutex // held while until changes
	waiting chan bool  // see Renewal
}

// Extend makes the lease valid until t. It never shortens the lease.
func (l *Lease) Extend(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if until := l.until.Load(); until == nil || t.After(*until) {
		l.until.Store(&t)
	}
	l.tell()
}

// Left returns the remaining time of the lease, zero or less if it has expired.
func (l *Lease) Left() time.Duration {
	if until := l.until.Load(); until != nil {
		return time.Until(*until)
	}
	return 0
}

// End expires the lease. It can be extended again.
func (l *Lease) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until.Store(nil)
	l.tell()
}

// Holds reports whether the lease is valid. A nil Lease always is.
func (l *Lease) Holds() bool { return l == nil || l.Left() > 0 }

// Renewal returns a channel that gets true once the lease is valid, or false if it ends first. Only the latest channel
// is served: a router runs one request at a time, and begins none without the lease.
func (l *Lease) Renewal() <-chan bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	renewed := make(chan bool, 1)
	l.waiting = renewed
	l.tell()
	return renewed
}

// tell serves the channel of Renewal, unless the lease has merely expired. The caller holds mu.
func (l *Lease) tell() {
	if holds := l.Holds(); l.waiting != nil && (holds || l.until.Load() == nil) {
		l.waiting <- holds
		l.waiting = nil
	}
}

package router

import (
	"sync"
	"sync/atomic"
	"time"
)

// Lease is a paired exchange's right to accept requests. A Router rejects requests while its
// Lease is expired, and if it expires during a request, the answer waits for its renewal. It uses the
// monotonic clock and is safe for concurrent use.
type Lease struct {
	until atomic.Int64 // nanoseconds after origin; 0 once it has ended

	mu      sync.Mutex // held while until changes
	waiting chan bool  // see renewal
}

// origin is what monotonic times are relative to.
var origin = time.Now()

// Extend makes the lease valid until t. It never shortens the lease.
func (l *Lease) Extend(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until.Store(max(l.until.Load(), int64(t.Sub(origin))))
	l.tell()
}

// Left returns the remaining time of the lease, zero or less if it has expired.
func (l *Lease) Left() time.Duration { return time.Duration(l.until.Load()) - time.Since(origin) }

// End expires the lease. It can be extended again.
func (l *Lease) End() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until.Store(0)
	l.tell()
}

// Holds reports whether the lease is valid. A nil Lease always is.
func (l *Lease) Holds() bool { return l == nil || int64(time.Since(origin)) < l.until.Load() }

// renewal returns a channel that gets true once the lease is valid, or false if it ends first. Only the latest channel
// is served: a router runs one request at a time, and begins none without the lease.
func (l *Lease) renewal() <-chan bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	renewed := make(chan bool, 1)
	l.waiting = renewed
	l.tell()
	return renewed
}

// tell serves the channel of renewal, unless the lease has merely expired. The caller holds mu.
func (l *Lease) tell() {
	if holds := l.Holds(); l.waiting != nil && (holds || l.until.Load() == 0) {
		l.waiting <- holds
		l.waiting = nil
	}
}

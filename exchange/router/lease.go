package router

import (
	"sync/atomic"
	"time"
)

// Lease is a paired exchange's right to accept requests. A Router rejects requests while its
// Lease is expired, and withholds the answer if it expires during a request. It uses the
// monotonic clock and is safe for concurrent use.
type Lease struct {
	until atomic.Int64 // nanoseconds after origin
}

// origin is what monotonic times are relative to.
var origin = time.Now()

// Extend makes the lease valid until t. It never shortens the lease.
func (l *Lease) Extend(t time.Time) {
	until := int64(t.Sub(origin))
	for {
		now := l.until.Load()
		if until <= now || l.until.CompareAndSwap(now, until) {
			return
		}
	}
}

// Left returns the remaining time of the lease, zero or less if it has expired.
func (l *Lease) Left() time.Duration { return time.Duration(l.until.Load()) - time.Since(origin) }

// End expires the lease. It can be extended again.
func (l *Lease) End() { l.until.Store(0) }

// Holds reports whether the lease is valid. A nil Lease always is.
func (l *Lease) Holds() bool { return l == nil || int64(time.Since(origin)) < l.until.Load() }

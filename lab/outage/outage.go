// Package outage measures how long a service makes no progress while a client is waiting.
package outage

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// outageMin is the shortest time without an acknowledgement that counts as an outage. It
// is longer than a write on a busy disk.
const outageMin = 100 * time.Millisecond

// A histogram of outages has values of 1 to MaxMillis milliseconds with this precision.
const (
	MaxMillis = int64(24 * time.Hour / time.Millisecond)
	Digits    = 3
)

// Log measures the times in which a shard acknowledges nothing although a writer
// waits. It is safe for concurrent use.
type Log struct {
	mu      sync.Mutex
	now     func() time.Time
	waiting int
	since   time.Time // time of the last acknowledgement, or when the first writer began to wait
	millis  *hdrhistogram.Histogram
	total   time.Duration
}

// New returns a log without outages. now returns the time.
func New(now func() time.Time) *Log {
	return &Log{now: now, millis: hdrhistogram.New(1, MaxMillis, Digits)}
}

// Wait records that a writer begins to wait for the shard.
func (o *Log) Wait() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.waiting++; o.waiting == 1 {
		o.since = o.now()
	}
}

// Rest records that a writer stops waiting, because everything is acknowledged or because
// it gives up.
func (o *Log) Rest() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.waiting--; o.waiting == 0 {
		o.close()
	}
}

// Acknowledged records an acknowledgement by the shard.
func (o *Log) Acknowledged() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.waiting > 0 {
		o.close()
	}
}

// close ends the current interval; the caller holds mu.
func (o *Log) close() {
	now := o.now()
	if d := now.Sub(o.since); d >= outageMin {
		_ = o.millis.RecordValue(min(d.Milliseconds(), MaxMillis)) // can not fail: the value is in range
		o.total += d
	}
	o.since = now
}

// Into adds the measurements to a histogram and returns the sum of all outages.
func (o *Log) Into(h *hdrhistogram.Histogram) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.waiting > 0 {
		o.close()
	}
	h.Merge(o.millis)
	return o.total
}

// Package unread remembers the orders whose records a shard could not read.
package unread

import (
	"sync"
	"time"
)

// RetryFor is how long reading an order's records is retried. One unreadable order must not block the others forever.
const RetryFor = time.Minute

// ordersMax bounds the orders that are remembered.
const ordersMax = 10_000

// Orders remembers which orders could not be read, and when. The zero value has none. It is safe for concurrent use.
type Orders struct {
	mu sync.Mutex
	at map[uint64]time.Time // guarded by mu
}

// Until returns the deadline for reading an order, and whether to try at all. An order may have many records, and each
// would block the others. So an order that failed gets one attempt per RetryFor.
func (o *Orders) Until(id uint64) (end time.Time, ask bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if last, was := o.at[id]; was {
		return now, now.Sub(last) >= RetryFor
	}
	return now.Add(RetryFor), true
}

// Add notes that an order could not be read.
func (o *Orders) Add(id uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.at == nil || len(o.at) >= ordersMax {
		o.at = map[uint64]time.Time{}
	}
	o.at[id] = time.Now()
}

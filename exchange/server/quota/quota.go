// Package quota keeps one participant from using up what all share.
package quota

import (
	"math"
	"sync"

	"golang.org/x/time/rate"
)

// Rate limits a participant's requests. Cancels are counted separately, so a participant
// that has sent too many orders can still cancel them. It is safe for concurrent use.
type Rate struct {
	// Requests is the number of orders and amends per second, and of cancels.
	Requests                 uint32
	Orders, Cancels, Queries *rate.Limiter
}

// QueriesPerOrder is the number of queries allowed per order: gateways query on behalf of their clients.
const QueriesPerOrder = 10

// NewRate returns the limits for a number of requests per second, with a burst of one second.
func NewRate(requests uint32) *Rate {
	each := func(n uint32) *rate.Limiter { return rate.NewLimiter(rate.Limit(n), int(n)) }
	return &Rate{requests, each(requests), each(requests), each(min(requests, math.MaxUint32/QueriesPerOrder) * QueriesPerOrder)}
}

// Slots counts the uses of something limited, such as streams. A participant gets at most three quarters of what the
// others leave. The zero value is ready, and safe for concurrent use.
type Slots struct {
	mu   sync.Mutex
	used int
	of   map[string]int // by participant; no entry is 0
}

// Take takes one of limit slots, or returns nil. Call the result once, to free the slot. Only a trader is held to its
// participant's share.
func (s *Slots) Take(limit int, trader bool, participant string) (free func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := limit - s.used; left <= 0 || trader && 4*(s.of[participant]+1) > 3*(s.of[participant]+left) {
		return nil
	}
	s.add(1, trader, participant)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.add(-1, trader, participant)
	}
}

func (s *Slots) add(n int, trader bool, participant string) {
	if s.used += n; !trader {
		return
	}
	if s.of == nil {
		s.of = make(map[string]int)
	}
	if s.of[participant] += n; s.of[participant] == 0 {
		delete(s.of, participant)
	}
}

// Used returns the number of slots that are taken.
func (s *Slots) Used() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.used)
}

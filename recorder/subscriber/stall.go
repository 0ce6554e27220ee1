package subscriber

import (
	"sync"
	"time"
)

// stall notes since when the durable position has stood still behind the published one.
type stall struct {
	mu      sync.Mutex
	durable uint64
	since   time.Time // zero if all records were durable at the last look
}

// observe takes the present positions, and returns the length of the stall.
func (s *stall) observe(published, durable uint64) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasMoved := durable != s.durable
	s.durable = durable
	switch {
	case durable >= published:
		s.since = time.Time{}
	case hasMoved || s.since.IsZero():
		s.since = time.Now()
	default:
		return time.Since(s.since)
	}
	return 0
}

// Stall returns for how long records have waited while none has become durable. It may be a second too short.
func (t *Tracker) Stall() time.Duration {
	return t.stall.observe(t.config.Outbox.Published(), t.Durable())
}

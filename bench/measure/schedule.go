package measure

import (
	"time"
)

// Schedule says when requests are due at a fixed rate.
type Schedule struct {
	Start     time.Time
	PerSecond int
}

// Due returns the time from Start until request i, from 0, is due.
func (s Schedule) Due(i int) time.Duration {
	return time.Duration(float64(i) * float64(time.Second) / float64(s.PerSecond))
}

// Late returns how long ago request i was due.
func (s Schedule) Late(i int) time.Duration { return time.Since(s.Start) - s.Due(i) }

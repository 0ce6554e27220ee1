package router

import "time"

// clockHold is how long a systemClock extrapolates from one reading.
const clockHold = time.Millisecond

// systemClock returns the system's time at about half the cost. It reads the system's
// clock at most every clockHold, and otherwise adds the time that has passed on the
// monotonic clock. So it follows a step of the system's clock after clockHold. It is
// not safe for concurrent use.
type systemClock struct {
	read time.Time // last reading
	unix int64     // the same in nanoseconds
}

// SystemClock returns a clock in Unix nanoseconds that is not safe for concurrent use. It may
// notice a step of the system clock a millisecond late.
func SystemClock() func() int64 { return new(systemClock).now }

// now returns Unix nanoseconds.
func (c *systemClock) now() int64 {
	if passed := time.Since(c.read); passed < clockHold {
		return c.unix + int64(passed)
	}
	// time.Now reads the system's clock, then the monotonic one. An interrupt in between would make this clock lag until
	// the next reading, so a reading that took long is repeated.
	c.read = time.Now()
	for range 3 {
		before := c.read
		if c.read = time.Now(); c.read.Sub(before) < time.Microsecond {
			break
		}
	}
	c.unix = c.read.UnixNano()
	return c.unix
}

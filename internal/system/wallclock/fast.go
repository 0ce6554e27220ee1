package wallclock

import "time"

// fastFor is how long a fast clock extrapolates from one reading.
const fastFor = time.Millisecond

// fast asks its guard at most every fastFor, and otherwise adds the time that has passed on the monotonic clock.
type fast struct {
	guard *guard
	read  time.Time // last reading of the system's clock
	unix  int64     // the time then, in nanoseconds

	isTrusting bool
	isInDoubt  bool // at the last reading
}

// Fast returns a clock that tells Now in Unix nanoseconds, at about half the cost of time.Now. It is not safe for
// concurrent use, and may notice a step of the system's clock a millisecond late.
func Fast() func() int64 { return (&fast{guard: process}).now }

// Doubting is Fast with a second function, which reports whether the time that was told last may be the one from before a
// pause of the machine. The two must not be called concurrently.
func Doubting() (now func() int64, isInDoubt func() bool) {
	c := &fast{guard: process}
	return c.now, func() bool { return c.isInDoubt }
}

// Trusting is Fast for a user whose times may go back, so that a time in the future does no lasting harm. It follows a jump
// unless that is known to be wrong.
func Trusting() func() int64 { return (&fast{guard: process, isTrusting: true}).now }

func (c *fast) now() int64 {
	if passed := time.Since(c.read); passed < fastFor {
		return c.unix + int64(passed)
	}
	var refused time.Duration
	c.read, refused, c.isInDoubt = c.guard.judge()
	if c.isTrusting && c.isInDoubt {
		refused = 0
	}
	c.unix = c.read.Add(-refused).UnixNano()
	return c.unix
}

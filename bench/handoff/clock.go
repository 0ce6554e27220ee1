package handoff

import (
	"time"

	"golang.org/x/sys/unix"
)

// clock reads CLOCK_MONOTONIC, which is the same in all processes of a machine. A reading uses time.Since, so it needs
// no system call.
type clock struct {
	start  time.Time
	offset int64 // CLOCK_MONOTONIC at start, in nanoseconds
}

// newClock calibrates a clock with the tightest of several readings, so that the clocks of two processes agree to
// within tens of nanoseconds.
func newClock() (clock, error) {
	best := clock{}
	closest := time.Duration(1 << 62)
	for range 1000 {
		var ts unix.Timespec
		start := time.Now()
		if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
			return clock{}, err
		}
		if took := time.Since(start); took < closest {
			closest = took
			best = clock{start: start, offset: ts.Nano() - int64(took/2)}
		}
	}
	return best, nil
}

// now returns nanoseconds.
func (c clock) now() int64 { return c.offset + int64(time.Since(c.start)) }

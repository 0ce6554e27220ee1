package measure

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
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

// Await spins until request i is due.
func (s Schedule) Await(i int) {
	due := s.Due(i)
	for time.Since(s.Start) < due {
	}
}

// Late returns how long ago request i was due.
func (s Schedule) Late(i int) time.Duration { return time.Since(s.Start) - s.Due(i) }

// nearby is how long before its due time AwaitKindly starts to spin.
const nearby = 40 * time.Microsecond

// AwaitKindly is like Await, but sleeps in the kernel until shortly before. Go's timers and runtime.Gosched would delay
// network events, which the runtime polls when it is idle.
func (s Schedule) AwaitKindly(i int) {
	due := s.Due(i)
	for left := due - time.Since(s.Start); left > 0; left = due - time.Since(s.Start) {
		if left > nearby {
			ts := unix.NsecToTimespec(int64(left - nearby))
			_ = unix.Nanosleep(&ts, nil) // if it is interrupted the loop goes on
		}
	}
}

// OnThread runs f on a thread of its own, whose sleeps are precise.
func OnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
			done <- err
			return
		}
		done <- f()
	}()
	return <-done
}

// Package task gives the recovery code its clock, its randomness, and the means to spawn and wait. Code that blocks only
// here, or in the storage that it is given, runs unchanged in the simulator.
//
// Such code holds no lock while it blocks, and does not let the order of a map decide what it does first.
package task

import (
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// Forever is a wait without a timeout.
const Forever time.Duration = math.MaxInt64

// Host is a machine. The zero value is the real one.
type Host struct{ Simulated Scheduler }

// Scheduler runs a simulated machine's tasks one at a time.
type Scheduler interface {
	Now() time.Time
	Random() uint64
	Go(body func())
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Park suspends the running task until ready returns true, d has passed, or ctx ends.
	Park(ctx context.Context, d time.Duration, ready func() bool)
}

// Now returns the host's time.
func (h Host) Now() time.Time {
	if h.Simulated != nil {
		return h.Simulated.Now()
	}
	return time.Now()
}

// Since returns the time that has passed since t.
func (h Host) Since(t time.Time) time.Duration { return h.Now().Sub(t) }

// Random returns 64 random bits.
func (h Host) Random() uint64 {
	if h.Simulated != nil {
		return h.Simulated.Random()
	}
	return rand.Uint64()
}

// Jitter returns a random duration from d/2 to d.
func (h Host) Jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(h.Random()%uint64(d/2+1))
}

// Go starts a task, and returns a channel that is closed when the task has ended.
func (h Host) Go(body func()) <-chan struct{} {
	ended := make(chan struct{})
	run := func() {
		defer close(ended)
		body()
	}
	if h.Simulated != nil {
		h.Simulated.Go(run)
	} else {
		go run()
	}
	return ended
}

// Join waits until a task has ended.
func (h Host) Join(ended <-chan struct{}) { h.Wait(context.Background(), Forever, ended) }

// WithTimeout is context.WithTimeout by the host's clock.
func (h Host) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if h.Simulated != nil {
		return h.Simulated.WithTimeout(ctx, d)
	}
	return context.WithTimeout(ctx, d)
}

// Sleep waits for d. It returns false if ctx has ended.
func (h Host) Sleep(ctx context.Context, d time.Duration) bool {
	h.Wait(ctx, d, nil)
	return ctx.Err() == nil
}

// Wait blocks until wake is signalled or closed, d has passed, or ctx ends. It reports whether it was woken.
func (h Host) Wait(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	_, woken := Receive(ctx, h, d, wake)
	return woken
}

// Receive takes a value from a channel, or the zero value from a closed one. It returns false if d passes or ctx ends
// first.
func Receive[T any](ctx context.Context, h Host, d time.Duration, from <-chan T) (T, bool) {
	if h.Simulated != nil {
		return receiveParked(ctx, h.Simulated, d, from)
	}
	var late <-chan time.Time
	if d != Forever {
		timer := time.NewTimer(d)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case v := <-from:
		return v, true
	case <-late:
	case <-ctx.Done():
	}
	return *new(T), false
}

func receiveParked[T any](ctx context.Context, s Scheduler, d time.Duration, from <-chan T) (v T, got bool) {
	s.Park(ctx, d, func() bool {
		if !got {
			select {
			case v = <-from:
				got = true
			default:
			}
		}
		return got
	})
	return v, got
}

// Send puts a value into a channel, which must have a buffer. It returns false if ctx ends first.
func Send[T any](ctx context.Context, h Host, to chan<- T, v T) bool {
	if h.Simulated != nil {
		if h.Simulated.Park(ctx, Forever, func() bool { return len(to) < cap(to) }); ctx.Err() != nil {
			return false
		}
	}
	select {
	case to <- v:
		return true
	case <-ctx.Done():
		return false
	}
}

// Package sleep provides waits that end with a context.
package sleep

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
)

// For waits for d. It returns false as soon as ctx ends.
func For(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Until waits until event is closed. It returns false as soon as ctx ends.
func Until(ctx context.Context, event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	case <-ctx.Done():
		return false
	}
}

// began is when the process began, roughly.
var began = time.Now()

// Together waits until the next multiple of d since the process began. Goroutines that use it wake up together, which
// costs an idle process less than separate timers. It returns false as soon as ctx ends.
func Together(ctx context.Context, d time.Duration) bool { return For(ctx, Left(d)) }

// TogetherOn is Together on a host that may be simulated.
func TogetherOn(ctx context.Context, h task.Host, d time.Duration) bool {
	if h.Simulated != nil {
		return h.Sleep(ctx, d)
	}
	return Together(ctx, d)
}

// Left returns how long Together waits.
func Left(d time.Duration) time.Duration { return d - time.Since(began)%d }

// Crowd coordinates goroutines that retry until the same event. One of them, the scout, retries often, and wakes the
// others when it is done. If all retried often, they would slow down what they wait for. The zero value is ready.
type Crowd struct {
	scout atomic.Pointer[chan struct{}] // closed when the scout leaves
}

// Join returns two functions for one goroutine: pause to call between attempts, and leave to call at the end. The first
// goroutine to pause is the scout, and retries at the interval often. The others retry at the interval seldom, or when
// the scout leaves. pause returns false as soon as ctx ends.
func (c *Crowd) Join(often, seldom time.Duration) (pause func(ctx context.Context) bool, leave func()) {
	own := new(make(chan struct{}))
	pause = func(ctx context.Context) bool {
		c.scout.CompareAndSwap(nil, own)
		scout := c.scout.Load()
		if scout == own || scout == nil {
			return For(ctx, often)
		}
		select {
		case <-*scout:
		case <-time.After(seldom):
		case <-ctx.Done():
		}
		return ctx.Err() == nil
	}
	return pause, func() {
		c.scout.CompareAndSwap(own, nil)
		close(*own)
	}
}

// ErrStuck means that work made no progress.
var ErrStuck = errors.New("no progress")

// UnlessStuck calls do with a context that ends once progress has returned the same value for limit, or up to an eighth
// longer. It is the timeout for work of unknown length. If do then fails, the error wraps ErrStuck and do's error.
// Another goroutine calls progress, but not after UnlessStuck has returned.
func UnlessStuck(ctx context.Context, limit time.Duration, progress func() uint64, do func(context.Context) error) error {
	return UnlessStuckOn(ctx, task.Host{}, limit, progress, do)
}

// UnlessStuckOn is UnlessStuck on a host that may be simulated.
func UnlessStuckOn(ctx context.Context, h task.Host, limit time.Duration, progress func() uint64, do func(context.Context) error) error {
	const polls = 8
	ctx, cancel := context.WithCancelCause(ctx)
	stuck := fmt.Errorf("%w for %v", ErrStuck, limit)
	watch := h.Go(func() {
		// Count polls instead of elapsed time, so that a pause of the whole process does not cause a timeout.
		for last, same := progress(), 0; h.Sleep(ctx, limit/polls); {
			if now := progress(); now != last {
				last, same = now, 0
			} else if same++; same == polls {
				cancel(stuck)
			}
		}
	})
	err := do(ctx)
	cancel(nil)
	h.Join(watch)
	if err != nil && errors.Is(context.Cause(ctx), stuck) {
		return fmt.Errorf("%w: %w", stuck, err)
	}
	return err
}

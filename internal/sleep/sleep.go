// Package sleep waits.
package sleep

import (
	"context"
	"sync/atomic"
	"time"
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

// Together waits until the next multiple of d since the process began. All who wait so wake up at the same times, which costs
// an idle process less than if each had its own. It returns false as soon as ctx ends.
func Together(ctx context.Context, d time.Duration) bool { return For(ctx, Left(d)) }

// Left returns how long Together waits.
func Left(d time.Duration) time.Duration { return d - time.Since(began)%d }

// Crowd is for goroutines that all retry until the same thing has happened. One of them retries often, and wakes the others when it
// is through. If all did, they would slow down what they wait for. The zero value is ready.
type Crowd struct {
	scout atomic.Pointer[chan struct{}] // closed when that one leaves
}

// Join returns what one goroutine calls between its tries, and what it calls at the end. The first one to pause waits for often,
// the others for seldom at most. pause returns false as soon as ctx ends.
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

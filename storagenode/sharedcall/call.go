// Package sharedcall lets concurrent callers share one call, such as a leadership check.
package sharedcall

import (
	"context"
	"sync"
)

// Call coalesces concurrent calls. The zero value is ready for use, by any goroutine.
type Call struct {
	mu      sync.Mutex
	running bool
	waiting []chan error
}

// Do returns the result of a call of f that began after Do was called, or ctx's error before that. All callers must
// give the same f.
func (c *Call) Do(ctx context.Context, f func() error) error {
	result := make(chan error, 1)
	c.mu.Lock()
	c.waiting = append(c.waiting, result)
	if !c.running {
		c.running = true
		go c.run(f)
	}
	c.mu.Unlock()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Call) run(f func() error) {
	for {
		c.mu.Lock()
		batch := c.waiting
		c.waiting = nil
		if len(batch) == 0 {
			c.running = false
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
		err := f()
		for _, result := range batch {
			result <- err
		}
	}
}

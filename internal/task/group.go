package task

import (
	"context"
	"sync"
)

// Group is errgroup.Group on a Host. Only the task that made it may call its methods.
type Group struct {
	host   Host
	cancel context.CancelCauseFunc
	tasks  []<-chan struct{}
	failed sync.Once
	err    error
}

// Group returns a group, and a context that ends at its first error or when Wait returns.
func (h Host) Group(ctx context.Context) (*Group, context.Context) {
	ctx, cancel := context.WithCancelCause(ctx)
	return &Group{host: h, cancel: cancel}, ctx
}

// Go starts a task.
func (g *Group) Go(body func() error) {
	g.tasks = append(g.tasks, g.host.Go(func() {
		if err := body(); err != nil {
			g.failed.Do(func() { g.err = err; g.cancel(err) })
		}
	}))
}

// Wait waits for all tasks, and returns the first error.
func (g *Group) Wait() error {
	for _, ended := range g.tasks {
		g.host.Join(ended)
	}
	g.cancel(nil)
	return g.err
}

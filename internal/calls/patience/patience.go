// Package patience bounds how long a read waits for its next message, however often it is retried meanwhile. A deadline
// would not do: a read may take any time while it gets on, and so may its caller.
package patience

import (
	"context"
	"errors"
	"sync"
	"time"
)

// ErrOver is the error of a read that has waited too long.
var ErrOver = errors.New("no message has arrived")

type (
	limitKey struct{}
	watchKey struct{}
)

// With returns a context whose reads give up after d without a message.
func With(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, d)
}

// Watch is the time that one read has waited. A nil Watch does nothing.
type Watch struct {
	limit time.Duration
	timer *time.Timer

	mu    sync.Mutex
	waits bool
}

// Read calls read, which waits from the start. Without With, it waits as long as ctx lasts.
func Read(ctx context.Context, read func(context.Context) error) error {
	limit, has := ctx.Value(limitKey{}).(time.Duration)
	if !has {
		return read(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := &Watch{limit: limit, waits: true, timer: time.AfterFunc(limit, func() { cancel(ErrOver) })}
	defer w.timer.Stop()
	err := read(context.WithValue(ctx, watchKey{}, w))
	if err != nil && errors.Is(context.Cause(ctx), ErrOver) {
		return errors.Join(ErrOver, errors.New(err.Error())) // the caller has not cancelled
	}
	return err
}

// Of returns the Watch of the Read that ctx belongs to, or nil.
func Of(ctx context.Context) *Watch {
	w, _ := ctx.Value(watchKey{}).(*Watch)
	return w
}

// Waits says whether the read waits for a message. The time runs from the first true after a false.
func (w *Watch) Waits(waits bool) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !waits:
		w.timer.Stop()
	case !w.waits:
		w.timer.Reset(w.limit)
	}
	w.waits = waits
}

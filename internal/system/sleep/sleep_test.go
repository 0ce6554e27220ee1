package sleep

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTogetherWakesAllAtTheSameTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := began
		began = time.Now()
		defer func() { began = before }()
		time.Sleep(130 * time.Millisecond)
		for _, c := range []struct{ every, woken time.Duration }{
			{50 * time.Millisecond, 150 * time.Millisecond},
			{100 * time.Millisecond, 200 * time.Millisecond},
			{100 * time.Millisecond, 300 * time.Millisecond}, // a whole period after a multiple
			{time.Second, time.Second},
		} {
			if !Together(t.Context(), c.every) || time.Since(began) != c.woken {
				t.Errorf("a wait for the next multiple of %v ended after %v, expected %v", c.every, time.Since(began), c.woken)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if Together(ctx, time.Hour) {
			t.Error("the wait did not end with its context")
		}
	})
}

func TestUnlessStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps atomic.Uint64
		began := time.Now()
		err := UnlessStuck(t.Context(), 8*time.Second, steps.Load, func(ctx context.Context) error {
			for steps.Load() < 3 && For(ctx, 7500*time.Millisecond) {
				steps.Add(1)
			}
			<-ctx.Done()
			return io.EOF
		})
		if took := time.Since(began); took != 31*time.Second || !errors.Is(err, ErrStuck) || !errors.Is(err, io.EOF) {
			t.Errorf("after %v: %v", took, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err = UnlessStuck(ctx, time.Minute, steps.Load, func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		})
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrStuck) {
			t.Errorf("the caller's deadline: %v", err)
		}
	})
}

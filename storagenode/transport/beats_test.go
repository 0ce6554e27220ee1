package transport

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Heartbeats to two followers are sent together. None is delayed beyond its limit, or while a read waits for it.
func TestHeartbeatsGoTogether(t *testing.T) {
	const most, other = 200 * time.Millisecond, 30 * time.Millisecond
	for name, c := range map[string]struct {
		meanwhile func(*Transport, context.CancelFunc)
		want      time.Duration
	}{
		"alone": {nil, most},
		"another heartbeat is due": {func(tr *Transport, _ context.CancelFunc) {
			start := time.Now()
			tr.beats.wait(context.Background(), time.Since(began)+most-other)
			if took := time.Since(start); took != most-other {
				t.Errorf("the other one waits for %s", took)
			}
		}, most},
		"a read begins":     {func(tr *Transport, _ context.CancelFunc) { tr.Hurry() }, other},
		"leadership ends":   {func(tr *Transport, _ context.CancelFunc) { tr.EndIdleWaits() }, other},
		"calls are aborted": {func(_ *Transport, cancel context.CancelFunc) { cancel() }, other},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				tr := &Transport{}
				if c.meanwhile != nil {
					time.AfterFunc(other, func() { c.meanwhile(tr, cancel) })
				}
				start := time.Now()
				tr.beats.wait(ctx, time.Since(began)+most)
				if took := time.Since(start); took != c.want {
					t.Errorf("it waits for %s, want %s", took, c.want)
				}
				synctest.Wait()
			})
		})
	}
	tr := &Transport{}
	done := tr.Hurry()
	tr.beats.wait(t.Context(), time.Since(began)+time.Hour)
	tr.beats.wait(t.Context(), 0) // it is late already
	done()
}

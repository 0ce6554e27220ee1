package subscriber

import (
	"sync"
	"testing"
	"time"
)

func TestAWaiterEndsTheGathering(t *testing.T) {
	r := newRig(t)
	tracker, s := r.follow(nil), r.subscriber(1)
	defer s.outbox.close()
	r.publish("A", "A")
	if !s.outbox.Linger(bounded(t), 0, time.Microsecond) {
		t.Error("nobody waits, but the writer may not gather")
	}

	// The waiter comes while the writer lingers, and rings.
	s.connect(func() {}, sync.OnceValue(func() <-chan struct{} {
		rung := make(chan struct{})
		go func() {
			tracker.OnDurable(2, func(error) {})
			close(rung)
		}()
		return rung
	}))
	ctx := bounded(t)
	if s.outbox.Linger(ctx, 1, time.Hour) || ctx.Err() != nil {
		t.Errorf("the writer gathers on while somebody waits for record 2: %v", ctx.Err())
	}

	s.connect(func() {}, func() <-chan struct{} { return nil })
	if !s.outbox.Linger(ctx, 2, time.Microsecond) {
		t.Error("record 2 is stored, but its waiter still keeps the writer from gathering")
	}
}

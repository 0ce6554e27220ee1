package pair

import (
	"context"
	"sync"
	"testing"
	"time"
)

// A standby that was frozen has heard nothing for long, but that says nothing about the active exchange.
func TestAStandbyThatWasFrozenListensFirst(t *testing.T) {
	w := newWorld(t, 1)
	w.takeoverAfter = 3 * time.Second
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	active, _, _ := w.connect(w.fund())
	n := w.nodes[1-active]
	for !n.heard() {
		time.Sleep(time.Millisecond)
	}
	before := w.takeovers()         // a new pair may begin with one, from a partner that is still starting
	time.Sleep(w.takeoverAfter / 8) // between two calls
	n.mu.Lock()
	n.confirmed = n.confirmed.Add(-time.Minute)
	n.mu.Unlock()
	signal(n.hurry) // as its timer does when it wakes up
	time.Sleep(w.takeoverAfter / 2)
	if w.takeovers() > before {
		t.Errorf("it takes over from an exchange that was never silent:\n%s\n%s", w.logs[0], w.logs[1])
	}
}

// A partner that left long ago may be back, with a lease from the shards.
func TestAnOldFarewellSparesNoWait(t *testing.T) {
	n := newNode(t, "127.0.0.1:1")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	now := time.Now()
	if err := n.settings(now, true).Yield(ended, now); err != nil {
		t.Errorf("it waits although the partner has just left: %v", err)
	}
	if n.settings(now.Add(-time.Minute), true).Yield(ended, now.Add(time.Minute)) == nil {
		t.Error("it does not wait")
	}
}

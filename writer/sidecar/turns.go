package sidecar

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// turnWait is how long a request waits for the transactions before it. A hole is refused after that.
	turnWait = 500 * time.Millisecond
	// At most so many requests wait, with so many events in all. One request alone may have more events.
	waitingMax, waitingEventsMax = 4096, 1 << 16
)

// turns lets a request that has overtaken another wait for it.
type turns struct {
	last func() uint64 // the sequence number of the last published transaction
	wait time.Duration // turnWait, except in tests

	mu      sync.Mutex
	waiting []*waiter // by after
	events  int       // of all that wait
}

type waiter struct {
	after  uint64
	events int
	isDue  chan struct{}
}

// await returns when the transaction after is published, or the wait is over. Past a bound it returns at once.
func (t *turns) await(ctx context.Context, after uint64, events int) {
	if after <= t.last() {
		return
	}
	w := &waiter{after: after, events: events, isDue: make(chan struct{})}
	if !t.enter(w) {
		return
	}
	timer := time.NewTimer(t.wait)
	defer timer.Stop()
	select {
	case <-w.isDue:
	case <-timer.C:
		t.leave(w)
	case <-ctx.Done():
		t.leave(w)
	}
}

// enter reports whether w must and may wait.
func (t *turns) enter(w *waiter) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	isFull := len(t.waiting) == waitingMax || t.events+w.events > waitingEventsMax
	if isFull && len(t.waiting) > 0 {
		return false
	}
	if w.after <= t.last() { // pass may have run since await has asked
		return false
	}
	at, _ := slices.BinarySearchFunc(t.waiting, w.after, func(other *waiter, after uint64) int { return cmp.Compare(other.after, after) })
	t.waiting, t.events = slices.Insert(t.waiting, at, w), t.events+w.events
	return true
}

func (t *turns) leave(w *waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at := slices.Index(t.waiting, w); at >= 0 {
		t.waiting, t.events = slices.Delete(t.waiting, at, at+1), t.events-w.events
	}
}

// pass wakes the requests whose turn has come. Call it after publishing.
func (t *turns) pass() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiting) == 0 {
		return
	}
	due, last := 0, t.last()
	for ; due < len(t.waiting) && t.waiting[due].after <= last; due++ {
		t.events -= t.waiting[due].events
		close(t.waiting[due].isDue)
	}
	t.waiting = slices.Delete(t.waiting, 0, due)
}

package sidecar

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestsThatOvertakeWaitTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var last atomic.Uint64
		var all sync.WaitGroup
		line, began := turns{last: last.Load, wait: turnWait}, time.Now()
		for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(200) {
			all.Go(func() {
				line.await(t.Context(), uint64(2*n), 2)
				if !last.CompareAndSwap(uint64(2*n), uint64(2*n+2)) {
					t.Errorf("the request after %d has come after %d", 2*n, last.Load())
				}
				line.pass()
			})
			all.Go(func() { line.await(t.Context(), uint64(2*n+1), 0) }) // no request ends there
			synctest.Wait()
		}
		all.Wait()
		if waited := time.Since(began); waited != 0 || line.events != 0 {
			t.Errorf("they took %v, and %d events still count", waited, line.events)
		}
	})
}

func TestTheWaitAndTheWaitingAreBounded(t *testing.T) {
	for _, each := range []struct{ requests, events int }{{waitingMax, 1}, {2, waitingEventsMax / 2}, {1, 2 * waitingEventsMax}} {
		synctest.Test(t, func(t *testing.T) {
			var all sync.WaitGroup
			line, began := turns{last: func() uint64 { return 0 }, wait: turnWait}, time.Now()
			for range each.requests {
				all.Go(func() { line.await(t.Context(), 7, each.events) })
			}
			synctest.Wait()
			line.await(t.Context(), 7, 1)
			if waited := time.Since(began); waited != 0 {
				t.Errorf("%+v: one more request has waited %v", each, waited)
			}
			all.Wait()
			if waited := time.Since(began); waited != turnWait || len(line.waiting) != 0 || line.events != 0 {
				t.Errorf("%+v: after %v, %d requests with %d events wait", each, waited, len(line.waiting), line.events)
			}
		})
	}
}

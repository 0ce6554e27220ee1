package sleep

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacedWorkTakesAShareUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, want := range []time.Duration{paceDivisor * time.Second, time.Second} {
			p, began := NewPacer(ctx), time.Now()
			for range 4000 {
				For(t.Context(), time.Second/4000)
				p.Pause()
			}
			if took := time.Since(began); took != want || p.Worked() != time.Second {
				t.Errorf("%v of work took %v, want %v", p.Worked(), took, want)
			}
			cancel()
		}
	})
}

func TestJobsShareOneBudgetUnlessTheyAreBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		For(t.Context(), time.Hour) // beyond what other tests owe
		for urgency, want := range map[float64]time.Duration{0: 3 * paceDivisor * time.Second, 1: time.Second} {
			var jobs sync.WaitGroup
			began := time.Now()
			for range 3 {
				jobs.Go(func() {
					p := NewPacer(t.Context())
					p.Urgency = func() float64 { return urgency }
					for range 1000 {
						For(t.Context(), time.Millisecond)
						p.Pause()
					}
				})
			}
			if jobs.Wait(); time.Since(began).Round(100*time.Millisecond) != want {
				t.Errorf("three jobs of a second took %v at urgency %v, want %v", time.Since(began), urgency, want)
			}
		}
	})
}

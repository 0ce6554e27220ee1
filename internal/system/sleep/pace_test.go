package sleep

import (
	"context"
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

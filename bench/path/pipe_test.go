package path

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/bench/results"
)

func TestTheSlowestStageSetsTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		var written atomic.Uint64
		began := time.Now()
		tenASecond := func(context.Context) (uint64, error) { return uint64(10 * time.Since(began).Seconds()), nil }
		p := &pipe{end: written.Load, stages: []stage{{"slow", 2 * time.Second, tenASecond}}}
		go p.watch(ctx)
		for p.awaitRoom(ctx) == nil && ctx.Err() == nil {
			written.Add(1)
			time.Sleep(time.Second / 30)
		}
		if n, lag := written.Load(), p.peaks(began)["slow"+results.Thirds[2]]; n < 5900 || n > 6100 || lag < 2 || lag > 8 {
			t.Errorf("%d records, with a lag of up to %v s", n, lag)
		}
		if share := p.held().Minutes() / 10; share < 0.65 || share > 0.68 {
			t.Errorf("a writer that is three times too quick was held for %.2f of the time", share)
		}
	})
}

package export

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

func TestTheLagIsNotNegativeDuringALongExport(t *testing.T) {
	long.Scenario(t)
	s := laketest.StartShards(t, 1)
	s.Store(t, laketest.Day(t, 1, 100))
	x, lowest := newExporter(s, openLake(t, t.TempDir())), 0.0
	x.recordsMax, x.pause = 50, func() { lowest = min(lowest, lag(t, x)) }
	if _, err := x.Once(t.Context()); err != nil || lowest < 0 {
		t.Errorf("a lag of %v: %v", lowest, err)
	}
}

func TestAStuckExporterShowsItsLagAndItsReason(t *testing.T) {
	long.Scenario(t)
	s := laketest.StartShards(t, 1)
	exchange := s.StartExchange(t)
	laketest.Trade(t, exchange, 1)
	x := newExporter(s, openLake(t, t.TempDir()))
	x.withTimeout = func(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
		return context.WithTimeoutCause(ctx, 0, errors.New("the bucket hangs"))
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { x.Run(t.Context()) })
	wait.Limit(time.Minute).Until(t, "the lag counts all records", func() bool { return lag(t, x) == float64(exchange.Published()) })
	wait.Limit(time.Minute).Until(t, "the journal has the reason", func() bool {
		state, _ := s.Client.Journal(t.Context())
		return strings.Contains(state.Backup().GetProblem(), "the bucket hangs")
	})
}

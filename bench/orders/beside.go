package orders

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// Neighbour is work that goes on beside the exchange while orders are measured.
type Neighbour struct {
	System string
	Ours   bool
	Note   string
	// Start begins the work, and returns a function that stops it. A nil Start means no background work.
	Start func(ctx context.Context) (stop func() error, err error)
}

// CompareBeside measures the latency of orders over gRPC, at rate orders a second for the given time, while each
// neighbour runs in turn.
func CompareBeside(ctx context.Context, b *measure.Bench, rate int, seconds float64, neighbours ...Neighbour) error {
	const warm = 10_000
	n := int(float64(rate) * seconds)
	f, err := drawFlow(3, warm, n+warmCalls)
	if err != nil {
		return fmt.Errorf("draw the flow: %w", err)
	}
	load := unaryAtRate(translate(f.measured), rate, callSizes{seconds: seconds})
	who := make([]measure.Contestant, len(neighbours))
	for i, with := range neighbours {
		who[i] = measure.Contestant{System: with.System, Ours: with.Ours, Note: with.Note, Run: runService(b, f, serveExchange, beside(with, load))}
	}
	name := fmt.Sprintf("gRPC, a call each, %s orders/s: latency, p50", measure.Number(float64(rate)))
	return b.Compare(ctx, measure.Case{Name: name, Unit: "ns", LowerIsBetter: true}, who...)
}

func beside(with Neighbour, load callTrial) callTrial {
	if with.Start == nil {
		return load
	}
	return func(ctx context.Context, s *service) (measure.Sample, error) {
		stop, err := with.Start(ctx)
		if err != nil {
			return measure.Sample{}, err
		}
		sample, err := load(ctx, s)
		return sample, errors.Join(err, stop())
	}
}

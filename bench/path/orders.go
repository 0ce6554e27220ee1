package path

import (
	"context"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// Suite returns the suite "path".
func Suite() measure.Suite {
	return measure.Suite{
		Name:  results.PathSuite,
		About: "an order over gRPC and through each gateway: one exchange, three members, no TLS",
		Run: func(ctx context.Context, b *measure.Bench) error {
			if b.Quick {
				return runRigs(ctx, b, time.Second/4, eachProtocol())
			}
			return runRigs(ctx, b, 3*time.Second, eachProtocol())
		},
	}
}

var (
	reportRate    = &load{name: results.ReportRate, window: 64}
	reportLatency = &load{name: results.ReportLatency, window: 1}
)

// eachProtocol measures the latencies last, because new members first fill their spare log segments.
func eachProtocol() []*rig {
	const note = "an IOC order that matches nothing"
	durable := func(system string) measure.Contestant {
		return measure.Contestant{System: system, Ours: true, Durable: quorum, Note: note}
	}
	plain := measure.Contestant{System: results.PlainGRPC, Ours: true, Note: note}
	v := &venue{setup: setup{instruments: 1}}
	under := func(l *load) []*trial {
		return slices.Concat(
			trials(plain, v.session(v.unmatched, false), l),
			trials(durable(results.DurableGRPC), v.session(v.unmatched, true), l),
			trials(durable(results.FIX), v.throughGateway(overFIX), l),
			trials(durable(results.Futures), v.throughGateway(overFutures), l),
		)
	}
	return []*rig{{v.start, v.stop, slices.Concat(under(reportRate), under(reportLatency))}}
}

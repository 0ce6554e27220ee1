package results

import (
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// PathSuite measures an order over each protocol.
const PathSuite = "path"

// Its cases and systems.
const (
	ReportLatency = "order to last answer, one at a time: latency, p50"
	ReportRate    = "order to last answer, 64 in flight"

	PlainGRPC   = "gRPC, plain"
	DurableGRPC = "gRPC, durable"
	FIX         = "FIX"
	Futures     = "futures API"
)

func writePath(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{PlainGRPC, DurableGRPC, FIX, Futures}, []column{
		{"A lone order: p50", ReportLatency, p50}, {"p99", ReportLatency, p99}, {"Orders/s with 64 in flight", ReportRate, rate},
	})
}

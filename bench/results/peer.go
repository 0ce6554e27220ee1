package results

import (
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// PeerSuite measures the venue beside NATS.
const PeerSuite = "peer"

// Its cases and systems.
const (
	TopRate  = "top rate of durable orders, 1024 in flight"
	HalfRate = "half of the peer's top rate: latency, p50"

	ThroughTrader    = "countinghouse, Submit"
	ThroughSubmitAll = "countinghouse, SubmitAll"
	NATS             = "NATS JetStream R3"
)

// Its further figures.
const (
	Offered      = "offered/s"
	Answered     = "answered/s"
	Checkpointed = "records checkpointed"
	Trimmed      = "records trimmed"
	Flushes      = "flushes"
	Snapshots    = "snapshots"
	Commits      = "commits"
	PerCommit    = "µs/commit"
	Unexported   = "records more that the lake lacks"
)

func writePeer(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{ThroughTrader, NATS, ThroughSubmitAll}, []column{
		{"Top durable orders/s", TopRate, rate}, {"p99", TopRate, p99}, {"Processor time per order", TopRate, processorTime},
		{"At a fixed rate of", HalfRate, offered}, {"p50", HalfRate, p50}, {"p99", HalfRate, p99}, {"p99.9", HalfRate, p999},
	})
	top := find(r, TopRate, ThroughTrader)
	writeRatio(b, "With one order in each call, the top rate is **%.2f times** that of NATS.", top, find(r, TopRate, NATS))
	if top != nil {
		writeCosts(b, "Processor time per order at that rate", top, "client", "exchange", "standby", "subscriber", "leader", "followers", "exporter")
	}
}

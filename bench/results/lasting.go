package results

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// LastingSuite measures the rate that all stages behind the writer keep up with.
const LastingSuite = "lasting"

// Its cases and systems.
const (
	LastingRate   = "rate that lasts, 8192 in flight"
	TenMinutes    = "ten minutes, 8192 in flight"
	OfferedTrades = "10k trades/s offered: latency, p50"

	WholePipe  = "countinghouse, real trades"
	PackedNATS = NATS + ", 256 real trades in a message"
	BarePipe   = "countinghouse, bare trades"
	BareNATS   = NATS + ", 256 bare trades in a message"
)

// The figures whose peak is reported for each of Thirds.
const (
	ShardLag    = "lag of the shards, s"
	ConsumerLag = "lag of the consumer, s"
	LakeLag     = "lag of the lake, s"
	TrimLag     = "lag of trimming, s"
	Disk        = "disk of all members, MB"
)

// Held is the share of a run in which the benchmark held the writer back, because a stage lagged too far.
const Held = "held back"

// Thirds follow the name of such a figure.
var Thirds = [3]string{" (1/3)", " (2/3)", " (3/3)"}

// These follow a process's role, like measure.PerOrder. Writes are system calls.
const (
	Allocations = " allocations/order"
	Writes      = " writes/order"
)

func writeLasting(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{WholePipe, PackedNATS, BarePipe, BareNATS}, []column{
		{"Trades/s for ten minutes", TenMinutes, rate}, {"For one minute", LastingRate, rate}, {"Processor time per trade in that minute", LastingRate, processorTime},
		{"At 10,000/s: p50 until durable", OfferedTrades, p50}, {"p99", OfferedTrades, p99},
	})
	writeRatio(b, "Over one minute, the rate of real trades is **%.2f times** that of NATS.", find(r, LastingRate, WholePipe), find(r, LastingRate, PackedNATS))
	writeRatio(b, "That of bare trades is %.2f times.", find(r, LastingRate, BarePipe), find(r, LastingRate, BareNATS))
	for _, system := range []string{WholePipe, PackedNATS} {
		writeHeld(b, find(r, LastingRate, system))
	}
	if p := find(r, TenMinutes, WholePipe); p != nil {
		b.WriteString("\n| Peaks of the ten minutes | First third | Second | Last |\n|---|---|---|---|\n")
		for _, name := range []string{ShardLag, ConsumerLag, LakeLag, TrimLag, Disk} {
			fmt.Fprintf(b, "| %s | %.1f | %.1f | %.1f |\n", name, p.More[name+Thirds[0]], p.More[name+Thirds[1]], p.More[name+Thirds[2]])
		}
		writeCosts(b, "Processor time per trade in the ten minutes", p, "client", "leader", "followers", "exporter")
	}
}

func writeHeld(b *strings.Builder, p *measure.Point) {
	if p == nil {
		return
	}
	if share, isMeasured := p.More[Held]; isMeasured {
		fmt.Fprintf(b, "\nThe benchmark held the engine back for %.0f %% of the minute with %s. Apart from that, the p99 until durable was %s.\n", 100*share, p.System, p99(p))
	}
}

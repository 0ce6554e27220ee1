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
	LastingRate    = "rate that lasts, 8192 in flight"
	TenMinutes     = "ten minutes, 8192 in flight"
	OfferedRecords = "50k records/s offered: latency, p50"

	WholePipe  = "countinghouse"
	Untrimmed  = "countinghouse, without trimming"
	PackedNATS = NATS + ", 256 records in a message"
)

// The figures whose peak is reported for each of Thirds.
const (
	ShardLag    = "lag of the shards, s"
	ConsumerLag = "lag of the consumer, s"
	LakeLag     = "lag of the lake, s"
	TrimLag     = "lag of trimming, s"
	Disk        = "disk of all members, MB"
)

// Thirds follow the name of such a figure.
var Thirds = [3]string{" (1/3)", " (2/3)", " (3/3)"}

// These follow a process's role, like measure.PerOrder. Writes are system calls.
const (
	Allocations = " allocations/order"
	Writes      = " writes/order"
)

func writeLasting(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{WholePipe, Untrimmed, PackedNATS}, []column{
		{"Records/s for ten minutes", TenMinutes, rate}, {"For one minute", LastingRate, rate}, {"Processor time per record in that minute", LastingRate, processorTime},
		{"At 50,000/s: p50 until durable", OfferedRecords, p50}, {"p99", OfferedRecords, p99},
	})
	writeRatio(b, "Over one minute, the rate with trimming is **%.2f times** that of NATS.", find(r, LastingRate, WholePipe), find(r, LastingRate, PackedNATS))
	if p := find(r, TenMinutes, WholePipe); p != nil {
		b.WriteString("\n| Peaks of the ten minutes | First third | Second | Last |\n|---|---|---|---|\n")
		for _, name := range []string{ShardLag, ConsumerLag, LakeLag, TrimLag, Disk} {
			fmt.Fprintf(b, "| %s | %.1f | %.1f | %.1f |\n", name, p.More[name+Thirds[0]], p.More[name+Thirds[1]], p.More[name+Thirds[2]])
		}
		writeCosts(b, "Processor time per record in the ten minutes", p, "client", "leader", "followers", "exporter")
	}
}

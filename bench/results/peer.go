package results

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// PeerSuite and AloneSuite measure the venue, and the storage alone, beside NATS.
const (
	PeerSuite  = "peer"
	AloneSuite = "alone"
)

// Their cases, besides TopRate and HalfRate.
const (
	FourFifths = "four fifths of the peer's top rate: latency, p50"
	TopRecords = "top rate of durable records, 8192 in flight"
)

// Their systems.
const (
	ThroughTrader    = "countinghouse, Submit"
	ThroughSubmitAll = "countinghouse, SubmitAll"
	ThroughSession   = "countinghouse, Session"
	FastNATS         = nats + ", fast batch publish"
	PackedNATS       = nats + ", 256 records in a message"
	OwnWriter        = "countinghouse, Writer"
	OwnSidecar       = "countinghouse, sidecar"
)

// Their further figures.
const (
	Commits    = "commits"
	PerCommit  = "µs/commit"
	Unexported = "records more that the lake lacks"
)

func tail(p *measure.Point) float64    { return float64(p.Latency.P99) }
func farTail(p *measure.Point) float64 { return float64(p.Latency.P999) }

// PeerAims returns a Markdown table of the aims whose figures a report of LastingSuite, PeerSuite or AloneSuite has.
func PeerAims(r *measure.Report) string { return tableOf(r, peerAims()) }

func peerAims() []aim {
	return []aim{
		{"Top rate, SubmitAll against NATS", TopRate, ThroughSubmitAll, nats, median, 1.4},
		{"Top rate, SubmitAll against fast batch publish", TopRate, ThroughSubmitAll, FastNATS, median, 1},
		{"Top rate, Submit against NATS", TopRate, ThroughTrader, nats, median, 1},
		{"At half of the peer's top rate: p99", HalfRate, ThroughSubmitAll, nats, tail, 1},
		{"At half of the peer's top rate: p99.9", HalfRate, ThroughSubmitAll, nats, farTail, 1},
		{"At four fifths: p99", FourFifths, ThroughSubmitAll, nats, tail, 1},
		{"At four fifths: p99.9", FourFifths, ThroughSubmitAll, nats, farTail, 1},
		{"The rate that lasts against NATS with packed messages", LastingRate, WholePipe, PackedNATS, median, 1},
		{"With trimming against without", LastingRate, WholePipe, Untrimmed, median, 0.8},
		{"Writer against NATS with packed messages", TopRecords, OwnWriter, PackedNATS, median, 1},
		{"Sidecar against Writer", TopRecords, OwnSidecar, OwnWriter, median, 0.6},
	}
}

// processorTime is that of all processes for one order or record.
func processorTime(p *measure.Point) string {
	sum := 0.0
	for name, micros := range p.More {
		if strings.HasSuffix(name, measure.PerOrder) {
			sum += micros
		}
	}
	return measure.Span(int64(sum * 1000))
}

func commitTime(p *measure.Point) string {
	if p.More[PerCommit] == 0 {
		return ""
	}
	return measure.Span(int64(p.More[PerCommit] * 1000))
}

func p999(p *measure.Point) string { return measure.Span(p.Latency.P999) }

func writePeer(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{ThroughSubmitAll, ThroughTrader, ThroughSession, nats, FastNATS}, []column{
		{"Top durable orders/s", TopRate, rate}, {"p99", TopRate, p99}, {"Processor time per order", TopRate, processorTime}, {"Per commit", TopRate, commitTime},
	})
	b.WriteString("\n")
	writeGrid(b, r, []string{ThroughSubmitAll, nats}, []column{
		{"Half: offered", HalfRate, further(Offered)}, {"p50", HalfRate, figure}, {"p99", HalfRate, p99}, {"p99.9", HalfRate, p999},
		{"Four fifths: offered", FourFifths, further(Offered)}, {"p50", FourFifths, figure}, {"p99", FourFifths, p99}, {"p99.9", FourFifths, p999},
	})
	writeQuotients(b, r, peerAims())
	writeSource(b, r)
}

func writeAlone(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{OwnWriter, OwnSidecar, nats, PackedNATS}, []column{
		{"Durable records/s", TopRecords, rate}, {"p99", TopRecords, p99},
		{"Longest wait", TopRecords, func(p *measure.Point) string { return measure.Span(p.Latency.Max) }}, {"Processor time per record", TopRecords, processorTime},
	})
	writeQuotients(b, r, peerAims())
	writeSource(b, r)
}

func writeSource(b *strings.Builder, r *measure.Report) {
	fmt.Fprintf(b, "\nFrom `make bench BENCH_ARGS=%s`, with %d cores for all processes: [machine, date and all cases](../../bench/RESULTS.md#%[1]s).\n", r.Suite, r.Machine.Cores)
}

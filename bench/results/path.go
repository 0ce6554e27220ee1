package results

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// PathSuite is the suite that measures the whole path of an order.
const PathSuite = "path"

// Its cases and systems.
const (
	storedRate     = "orders until their shards have them, 256 in flight"
	durableRate    = "durable orders, 256 in flight"
	durableLatency = "durable orders, one at a time: latency, p50"
	reportLatency  = "order to final report, one at a time: latency, p50"
	reportRate     = "order to final report, 64 in flight"

	small, large, tenfold = "1 instrument on 1 shard", "1000 instruments on 4 shards", "10000 instruments on 4 shards"
	nats, bare            = "NATS JetStream R3", "bare append (floor)"
	fix, futures          = "FIX", "futures API"
	direct, echo          = "gRPC (part)", "quickfixgo echo (floor)"
)

var ratios = []struct{ label, inCase, system, against string }{
	{"Stored orders/s", storedRate, large, small},
	{"Durable orders/s", durableRate, large, small},
	{"Durable order, p50", durableLatency, large, small},
	{"Stored orders/s", storedRate, tenfold, large},
	{"Durable orders/s", durableRate, tenfold, large},
	{"Durable order, p50", durableLatency, tenfold, large},
	{"Durable order, p50", durableLatency, small, bare},
	{"Durable orders/s", durableRate, small, nats},
	{"Final report, p50", reportLatency, fix, direct},
	{"Final report, p50", reportLatency, futures, direct},
	{"Reported orders/s", reportRate, fix, echo},
}

func find(r *measure.Report, inCase, system string) *measure.Point {
	if i := slices.IndexFunc(r.Points, func(p measure.Point) bool { return p.Case == inCase && p.System == system }); i >= 0 {
		return &r.Points[i]
	}
	return nil
}

// Ratios returns a Markdown table of the ratios whose two figures a report of PathSuite has.
func Ratios(r *measure.Report) string {
	var b strings.Builder
	b.WriteString("| Figure | Of | Against | Ratio of the medians | Run by run |\n|---|---|---|---|---|\n")
	for _, x := range ratios {
		ours, other := find(r, x.inCase, x.system), find(r, x.inCase, x.against)
		if ours == nil || other == nil {
			continue
		}
		var runs []string
		for i := range min(len(ours.Values), len(other.Values)) {
			runs = append(runs, fmt.Sprintf("%.2f", ours.Values[i]/other.Values[i]))
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %.2f × | %s |\n", x.label, x.system, x.against, ours.Value/other.Value, strings.Join(runs, ", "))
	}
	return b.String()
}

// A column shows one figure of a case.
type column struct {
	head, inCase string
	show         func(*measure.Point) string
}

func rate(p *measure.Point) string { return measure.Number(p.Value) }
func p99(p *measure.Point) string  { return measure.Span(p.Latency.P99) }

func processorColumns(inCase string, roles ...string) (columns []column) {
	for _, role := range roles {
		columns = append(columns, column{role, inCase, func(p *measure.Point) string {
			if micros, has := p.More[role+measure.PerOrder]; has {
				return measure.Span(int64(1000 * micros))
			}
			return ""
		}})
	}
	return columns
}

func writePath(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{small, large, tenfold, nats, bare}, []column{
		{"Stored orders/s", storedRate, rate}, {"Durable orders/s", durableRate, rate}, {"Durable order, p50", durableLatency, figure}, {"p99", durableLatency, p99},
	})
	m := &r.Machine
	fmt.Fprintf(b, "\nRates are with 256 orders in flight, and latencies with one. This whole section is from one `make bench BENCH_ARGS=path`, with medians of %d runs:\n"+
		"%s, %d cores for all processes, %s, %s. The host gave %.1f %% of the processor time to others.\n", r.Runs, m.CPU, m.Cores, m.Disk, m.GoVersion, r.Stolen)
	b.WriteString("\n### Through a gateway\n\nFrom an order to its last report, which is [final](answers.md). Rates are with 64 orders in flight, and with the limits per client raised.\n\n")
	writeGrid(b, r, []string{fix, futures, direct, echo}, []column{
		{"Reported orders/s", reportRate, rate}, {"Final report, p50", reportLatency, figure}, {"p99", reportLatency, p99},
	})
	b.WriteString("\n### Ratios\n\n" + Ratios(r))
	b.WriteString("\n### Processor time for one durable order\n\nAt the rates above. Leader and followers are those of the journal's shard. A column adds up its processes.\n\n")
	writeGrid(b, r, []string{small, large, tenfold, nats}, processorColumns(durableRate, "client", "exchange", "leader", "followers", "other shards"))
	b.WriteString("\n")
	writeGrid(b, r, []string{fix, futures, direct, echo}, processorColumns(reportRate, "client", "gateway", "exchange", "leader", "followers"))
}

// writeGrid writes a table with a row for each system. A figure that was not measured leaves its cell empty, and a
// system or case without any is left out.
func writeGrid(b *strings.Builder, r *measure.Report, systems []string, columns []column) {
	systems = slices.DeleteFunc(slices.Clone(systems), func(system string) bool {
		return !slices.ContainsFunc(r.Points, func(p measure.Point) bool { return p.System == system })
	})
	columns = slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		return !slices.ContainsFunc(r.Points, func(p measure.Point) bool { return p.Case == c.inCase })
	})
	b.WriteString("| |")
	for _, c := range columns {
		fmt.Fprintf(b, " %s |", c.head)
	}
	fmt.Fprintf(b, "\n|---|%s\n", strings.Repeat("---|", len(columns)))
	for _, system := range systems {
		fmt.Fprintf(b, "| %s |", system)
		for _, c := range columns {
			if p := find(r, c.inCase, system); p != nil {
				b.WriteString(" " + c.show(p))
			}
			b.WriteString(" |")
		}
		b.WriteString("\n")
	}
}

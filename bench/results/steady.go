package results

import (
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/picture"
)

// SteadySuite is the suite that measures a venue as deployed.
const SteadySuite = "steady"

// Its cases. The last three follow the name of a Way or of a client.
const (
	TopRate    = "top rate of durable orders, 1024 in flight"
	HalfRate   = "half of the peer's top rate: latency, p50"
	OverTime   = "over time, 2k orders/s with 500k resting: latency, p50"
	Distant    = "round trips of 20 ms, 2k durable orders/s: latency, p50"
	WayLatency = ", 2k orders/s: latency, p50"
	WayRate    = ", 256 in flight"
	ClientRate = " without TLS, 64 in flight"
)

// RoundTrip is that of the case Distant.
const RoundTrip = 20 * time.Millisecond

// Its systems.
const (
	Deployed      = "countinghouse"
	AtActive      = "at the active exchange"
	AtStandby     = "at the standby"
	AfterHandover = "after a handover"
	AllFar        = "all members far"
	OneNear       = "one member beside the exchange"
)

// Its series and further figures. Spread follows the name of a series.
const (
	Durable       = "durable"
	Plain         = "plain"
	Spread        = " p99 worst/median window"
	WindowSeconds = "window s"
	Offered       = "offered/s"
	Answered      = "answered/s"
	Checkpointed  = "records checkpointed"
	Trimmed       = "records trimmed"
	Flushes       = "flushes"
	Snapshots     = "snapshots"
)

// Rates are the durable orders a second that both systems are offered.
var Rates = []int{1000, 2000, 5000, 10_000, 20_000, 40_000}

// AtRate names the case of one of the Rates.
func AtRate(perSecond int) string { return fmt.Sprintf("offered %dk/s: latency, p50", perSecond/1000) }

// A Way is how a gRPC client sends orders.
type Way struct{ Session, Durable bool }

// Ways are measured at both exchanges.
var Ways = []Way{{true, true}, {true, false}, {false, true}, {false, false}}

func (w Way) String() string {
	kind := Plain
	if w.Durable {
		kind = Durable
	}
	if w.Session {
		return kind + " session"
	}
	return kind + " calls"
}

// An aim bounds a figure of a system, divided by the same figure of another system if there is one.
type aim struct {
	label, inCase, system, against string
	of                             func(*measure.Point) float64
	bound                          float64 // an upper one if lower is better in the case
}

func median(p *measure.Point) float64 { return p.Value }

func aims() (all []aim) {
	for _, w := range Ways {
		label := "The standby against the active exchange, " + w.String()
		all = append(all,
			aim{label + ": p50", w.String() + WayLatency, AtStandby, AtActive, median, 1.6},
			aim{label + ": orders/s", w.String() + WayRate, AtStandby, AtActive, median, 0.6})
	}
	for _, client := range []string{fix, futures, "Trader"} {
		all = append(all, aim{"After a handover against before, " + client + ": orders/s", client + ClientRate, AfterHandover, AtActive, median, 0.9})
	}
	for _, kind := range []string{Durable, Plain} {
		all = append(all, aim{"The worst window against the median window: " + kind + " p99", OverTime, Deployed, "", func(p *measure.Point) float64 { return p.More[kind+Spread] }, 3})
	}
	trips := func(p *measure.Point) float64 { return p.Value / float64(RoundTrip) }
	return append(all,
		aim{"Durable p50 against a round trip of 20 ms, " + AllFar, Distant, AllFar, "", trips, 2.5},
		aim{"Durable p50 against a round trip of 20 ms, " + OneNear, Distant, OneNear, "", trips, 1.5},
		aim{"1,000 instruments on 4 shards against 1 on 1: durable orders/s", durableRate, large, small, median, 0.6},
		aim{"1,000 instruments on 4 shards against 1 on 1: stored orders/s", storedRate, large, small, median, 0.6},
	)
}

// Aims returns a Markdown table of the aims whose figures a report of SteadySuite has.
func Aims(r *measure.Report) string { return tableOf(r, aims()) }

// ratio reports false if the report lacks a figure.
func (a aim) ratio(r *measure.Report) (float64, bool) {
	ours, other := find(r, a.inCase, a.system), find(r, a.inCase, a.against)
	switch {
	case ours == nil || other == nil && a.against != "":
		return 0, false
	case other == nil:
		return a.of(ours), true
	}
	return a.of(ours) / a.of(other), true
}

func tableOf(r *measure.Report, aims []aim) string {
	var b strings.Builder
	b.WriteString("| | Ratio | Aim | Met |\n|---|---|---|---|\n")
	for _, a := range aims {
		ratio, has := a.ratio(r)
		if !has {
			continue
		}
		lowerIsBetter, sign, met := find(r, a.inCase, a.system).LowerIsBetter, "≥", "no"
		if lowerIsBetter {
			sign = "≤"
		}
		if ratio == a.bound || lowerIsBetter == (ratio < a.bound) {
			met = "yes"
		}
		fmt.Fprintf(&b, "| %s | %.2f × | %s %v × | %s |\n", a.label, ratio, sign, a.bound, met)
	}
	return b.String()
}

// writeQuotients writes the ratios without their aims, for the manual.
func writeQuotients(b *strings.Builder, r *measure.Report, aims []aim) {
	b.WriteString("\n| | Ratio |\n|---|---|\n")
	for _, a := range aims {
		if ratio, has := a.ratio(r); has {
			fmt.Fprintf(b, "| %s | %.2f × |\n", a.label, ratio)
		}
	}
}

// Plots returns the plots for which the reports have figures.
func Plots(reports ...measure.Report) (plots []picture.Plot) {
	for i := range reports {
		for _, p := range []picture.Plot{ratePlot(&reports[i]), timePlot(&reports[i])} {
			if len(p.Lines) > 0 {
				plots = append(plots, p)
			}
		}
	}
	return plots
}

func ratePlot(r *measure.Report) picture.Plot {
	plot := picture.Plot{File: "latency-by-rate.svg", Title: "Latency of durable orders against the offered rate", Across: "orders offered a second", Logarithmic: true}
	for _, system := range []string{Deployed, nats} {
		tail := picture.Line{Name: system + ", p99", Ours: system == Deployed}
		middle := picture.Line{Name: system + ", p50", Ours: tail.Ours, Dashed: true}
		for _, rate := range Rates {
			if p := find(r, AtRate(rate), system); p != nil {
				tail.Add(float64(rate), p.Latency.P99)
				middle.Add(float64(rate), p.Latency.P50)
			}
		}
		plot.Add(tail)
		plot.Add(middle)
	}
	return plot
}

func timePlot(r *measure.Report) picture.Plot {
	plot := picture.Plot{File: "latency-over-time.svg", Title: "The p99 of each window, at 2,000 orders a second with 500,000 resting", Across: "seconds"}
	for _, system := range []string{Deployed, nats} {
		p := find(r, OverTime, system)
		if p == nil {
			continue
		}
		for _, kind := range []string{Durable, Plain} {
			line := picture.Line{Name: system + ", " + kind, Ours: p.Ours, Dashed: kind == Plain}
			for i, window := range p.Windows[kind] {
				line.Add(float64(i+1)*p.More[WindowSeconds], window.P99)
			}
			plot.Add(line)
		}
	}
	return plot
}

func further(name string) func(*measure.Point) string {
	return func(p *measure.Point) string { return measure.Number(p.More[name]) }
}

func writeSteady(b *strings.Builder, r *measure.Report) {
	for _, p := range Plots(*r) {
		fmt.Fprintf(b, "![%s](%s)\n\n", p.Title, p.File)
	}
	if p := find(r, OverTime, Deployed); p != nil {
		fmt.Fprintf(b, "During the plot over time, the members made %s flushes and %s snapshots. Checkpoints advanced by %s records, and the journal was trimmed by %s.\n",
			further(Flushes)(p), further(Snapshots)(p), further(Checkpointed)(p), further(Trimmed)(p))
	}
	writeQuotients(b, r, aims())
	writeSource(b, r)
}

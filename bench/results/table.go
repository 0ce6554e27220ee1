package results

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

func find(r *measure.Report, inCase, system string) *measure.Point {
	if i := slices.IndexFunc(r.Points, func(p measure.Point) bool { return p.Case == inCase && p.System == system }); i >= 0 {
		return &r.Points[i]
	}
	return nil
}

// A column shows one figure of a case.
type column struct {
	head, inCase string
	show         func(*measure.Point) string
}

func rate(p *measure.Point) string { return measure.Number(p.Value) }
func p99(p *measure.Point) string  { return measure.Span(p.Latency.P99) }

func p50(p *measure.Point) string { return measure.Span(p.Latency.P50) }

func p999(p *measure.Point) string { return measure.Span(p.Latency.P999) }

func offered(p *measure.Point) string { return measure.Number(p.More[Offered]) }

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

// against shows a figure with its ratio to that of the system base.
func against(r *measure.Report, base string, show func(*measure.Point) string) func(*measure.Point) string {
	return func(p *measure.Point) string {
		other := find(r, p.Case, base)
		if other == nil || other == p {
			return show(p)
		}
		return fmt.Sprintf("%s (%.2f ×)", show(p), p.Value/other.Value)
	}
}

// writeRatio writes a sentence whose format takes the ratio of two figures, if both were measured.
func writeRatio(b *strings.Builder, sentence string, ours, other *measure.Point) {
	if ours != nil && other != nil {
		fmt.Fprintf(b, "\n"+sentence+"\n", ours.Value/other.Value)
	}
}

// writeCosts writes the processor time that each role took for one order or record.
func writeCosts(b *strings.Builder, label string, p *measure.Point, roles ...string) {
	fmt.Fprintf(b, "\n| | %s |\n|---|%s\n| %s |", strings.Join(roles, " | "), strings.Repeat("---|", len(roles)), label)
	for _, role := range roles {
		fmt.Fprintf(b, " %.2fµs |", p.More[role+measure.PerOrder])
	}
	b.WriteString("\n")
}

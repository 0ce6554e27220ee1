package results

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// AgeSuite measures lakes with few and with many files. Each size is a system.
const AgeSuite = "age"

// ClosedDay is its case without sizes, which has further figures.
const (
	ClosedDay    = "a closed day"
	LakeBytes    = "lake bytes/trade"
	ExporterPeak = "exporter peak MiB"
)

func writeAge(b *strings.Builder, r *measure.Report) {
	var cases, sizes []string
	for _, p := range r.Points {
		if p.Case != ClosedDay && !slices.Contains(cases, p.Case) {
			cases = append(cases, p.Case)
		}
		if p.Case != ClosedDay && !slices.Contains(sizes, p.System) {
			sizes = append(sizes, p.System)
		}
	}
	fmt.Fprintf(b, "| | %s |\n|---|%s\n", strings.Join(sizes, " | "), strings.Repeat("---|", len(sizes)))
	for _, name := range cases {
		fmt.Fprintf(b, "| %s |", name)
		for _, size := range sizes {
			if p := find(r, name, size); p != nil {
				fmt.Fprintf(b, " %s %s", measure.Number(p.Value), p.Unit)
			}
			b.WriteString(" |")
		}
		b.WriteString("\n")
	}
	for _, p := range r.Points {
		if p.Case == ClosedDay {
			fmt.Fprintf(b, "\nThe closed day left %.0f files, with %.0f bytes for a trade. Its exporter peaked at %.0f MiB.\n", p.Value, p.More[LakeBytes], p.More[ExporterPeak])
		}
	}
}

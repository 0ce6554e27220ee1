package results

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// QueriesSuite measures everyday queries. Each is a case.
const QueriesSuite = "queries"

// Its systems.
const (
	OnTheLake = "the lake"
	OnOneFile = "one file"
	OnATenth  = "a lake of the first tenth"
)

func writeQueries(b *strings.Builder, r *measure.Report) {
	span := func(p *measure.Point) string { return measure.Span(int64(p.Value * 1e6)) }
	b.WriteString("| | One file | The lake | A lake of the first ten days |\n|---|---|---|---|\n")
	for i, p := range r.Points {
		if i > 0 && r.Points[i-1].Case == p.Case {
			continue
		}
		cell := func(system string, show func(*measure.Point) string) string {
			if found := find(r, p.Case, system); found != nil {
				return show(found)
			}
			return ""
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s |\n", p.Case, cell(OnOneFile, span), cell(OnTheLake, against(r, OnOneFile, span)), cell(OnATenth, span))
	}
}

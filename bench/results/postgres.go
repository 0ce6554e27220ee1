package results

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// PostgresSuite measures writes, lookups and queries beside PostgreSQL.
const PostgresSuite = "postgres"

// Its systems, and the cases that are no row like the others.
const (
	Up       = "countinghouse up"
	Postgres = "PostgreSQL"

	WriterAlone   = "the writer's p99 without lookups"
	FillsOfATenth = "processor time for 50 fills, with a tenth of the trades"
	FillsOfAll    = "processor time for 50 fills"
)

func writePostgres(b *strings.Builder, r *measure.Report) {
	show := func(p *measure.Point) string {
		if p.Unit == "ms" {
			return measure.Span(int64(p.Value * 1e6))
		}
		return measure.Number(p.Value) + p.Unit
	}
	fmt.Fprintf(b, "| | %s | %s |\n|---|---|---|\n", Postgres, Up)
	for i := range r.Points {
		ours, theirs := &r.Points[i], find(r, r.Points[i].Case, Postgres)
		if !ours.Ours || theirs == nil {
			continue
		}
		fmt.Fprintf(b, "| %s | %s | %s |\n", ours.Case, show(theirs), against(r, Postgres, show)(ours))
		if ours.Latency != nil {
			fmt.Fprintf(b, "| the writer's p99 meanwhile | %s | %s |\n", p99(theirs), p99(ours))
		}
	}
	writeRatio(b, "A page of fills takes %.2f times the processor time that it takes with a tenth of the trades.", find(r, FillsOfAll, Up), find(r, FillsOfATenth, Up))
}

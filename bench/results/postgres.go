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
	UpByStub = "countinghouse up, through a generated stub"
	UpByHTTP = "countinghouse up, over HTTP"
	Postgres = "PostgreSQL"

	WriterAlone = "the writer's p99 without lookups"
	StoringCost = "processor time to store a trade"
	// These two follow the name of a way to write.
	WithIndexes     = ", with indexes"
	WithThreeCopies = ", in three copies"
	// These two precede the name of a lookup.
	CostOfATenth = "processor time with a tenth of the trades: "
	CostOfAll    = "processor time: "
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
		for _, system := range []string{UpByStub, UpByHTTP} {
			if other := find(r, ours.Case, system); other != nil {
				fmt.Fprintf(b, "| … %s | | %s |\n", strings.TrimPrefix(system, Up+", "), against(r, Postgres, show)(other))
			}
		}
	}
	writeGrowth(b, r)
}

// writeGrowth shows how the processor time of up grows with its history.
func writeGrowth(b *strings.Builder, r *measure.Report) {
	heading := "\n| Processor time of `up` | With a tenth of the trades | With all |\n|---|---|---|\n"
	for i := range r.Points {
		all := &r.Points[i]
		name, isCost := strings.CutPrefix(all.Case, CostOfAll)
		if tenth := find(r, CostOfATenth+name, Up); isCost && tenth != nil {
			fmt.Fprintf(b, "%s| %s | %.0f µs | %.0f µs (%.2f ×) |\n", heading, name, tenth.Value, all.Value, all.Value/tenth.Value)
			heading = ""
		}
	}
	if storing := find(r, StoringCost, Up); storing != nil {
		fmt.Fprintf(b, "\nStoring a trade takes `up` %.1f µs of processor time, without its exporter.\n", storing.Value)
	}
}

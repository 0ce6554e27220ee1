// Package picture draws the key figures as a bar chart for the documentation, each of ours next to the alternatives.
package picture

import (
	"errors"
	"fmt"
	"html"
	"io"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// panel is one case of a suite.
type panel struct {
	title       string
	suite, name string // of the case
	systems     []string
	write       func(float64) string
}

// panels follow the path of a record through the system.
var panels = []panel{
	{"another process sees a record after", "handoff", "to another process, one each 20µs: time until seen, p50", []string{"outbox, polled", "Unix socket, polled", "pipe"}, nanos},
	{
		"durable on two of three members, batches of 100", "ingest", "batch 100, 8 in flight, 1 shard",
		[]string{"countinghouse, in process", "countinghouse", "hashicorp/raft, raft-wal", "dragonboat, tan", "NATS JetStream R3", "etcd"}, perSecond("records"),
	},
	{"a record is found by its order id in", "reads", "by order id", []string{"countinghouse", "pebble"}, nanos},
	{"ranges of 1,000 records are read at", "reads", "ranges of 1000 records", []string{"countinghouse", "pebble"}, perSecond("records")},
	{"minute bars of 10 million trades take", "lake", "minute bars of 10M trades", []string{"bars('1m')", "DuckDB (floor)", "PostgreSQL"}, func(s float64) string { return fmt.Sprintf("%.2f s of a processor", s) }},
}

func nanos(ns float64) string {
	if ns < 1000 {
		return fmt.Sprintf("%.0f ns", ns)
	}
	return fmt.Sprintf("%.1f µs", ns/1000)
}

func perSecond(what string) func(float64) string {
	return func(n float64) string {
		if n < 1e6 {
			return fmt.Sprintf("%.0f,000 %s/s", n/1000, what)
		}
		return fmt.Sprintf("%.1f million %s/s", n/1e6, what)
	}
}

// ErrMissing is returned if a figure was not measured.
var ErrMissing = errors.New("not measured")

// Draw writes the picture as SVG. Each report must cover a whole suite.
func Draw(w io.Writer, reports []measure.Report) error {
	const width, left, right, line, head = 780, 210, 190, 20, 34
	var body strings.Builder
	y := 10
	for _, p := range panels {
		points, err := p.find(reports)
		if err != nil {
			return err
		}
		longest, better := 0.0, "shorter is better"
		if !points[0].LowerIsBetter {
			better = "longer is better"
		}
		for _, x := range points {
			longest = max(longest, x.Value)
		}
		fmt.Fprintf(&body, `<text class="title" x="10" y="%d">%s</text><text class="faint" x="%d" y="%d" text-anchor="end">%s</text>`+"\n", y+14, html.EscapeString(p.title), width-10, y+14, better)
		y += 24
		for _, x := range points {
			class := "theirs"
			if x.Ours {
				class = "ours"
			}
			long := max(1.5, x.Value/longest*(width-left-right))
			fmt.Fprintf(&body, `<text x="%d" y="%d" text-anchor="end">%s</text><rect class="%s" x="%d" y="%d" width="%.1f" height="13" rx="2"/><text x="%.1f" y="%d">%s</text>`+"\n",
				left-8, y+11, html.EscapeString(x.System), class, left, y, long, float64(left)+long+6, y+11, p.write(x.Value))
			y += line
		}
		y += head - line
	}
	m := reports[0].Machine
	fmt.Fprintf(&body, `<text class="faint" x="10" y="%d">%s</text>`+"\n", y+8, html.EscapeString(fmt.Sprintf("Medians of %d runs. %s, %d cores, which all processes share.", reports[0].Runs, m.CPU, m.Cores)))
	_, err := fmt.Fprintf(w, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" role="img" aria-label="Figures of Countinghouse beside others">
<style>
text { font: 12px system-ui, sans-serif; fill: #1c2330 } .title { font-weight: 600; font-size: 13px } .faint { fill: #667085 }
.ours { fill: #2459c4 } .theirs { fill: #b8bfca } .back { fill: #fff }
@media (prefers-color-scheme: dark) { text { fill: #dfe4ec } .faint { fill: #8d97a8 } .ours { fill: #7aa7ff } .theirs { fill: #4a5363 } .back { fill: #0d1117 } }
</style>
<rect class="back" width="%[1]d" height="%[2]d"/>
%[3]s</svg>
`, width, y+18, body.String())
	return err
}

// find returns the panel's figures, in its order.
func (p *panel) find(reports []measure.Report) (found []measure.Point, err error) {
	for _, system := range p.systems {
		i := slices.IndexFunc(reports, func(r measure.Report) bool { return r.Suite == p.suite })
		k := -1
		if i >= 0 {
			k = slices.IndexFunc(reports[i].Points, func(x measure.Point) bool { return x.Case == p.name && x.System == system })
		}
		if k < 0 {
			return nil, fmt.Errorf("%s: %s: %s: %w", p.suite, p.name, system, ErrMissing)
		}
		found = append(found, reports[i].Points[k])
	}
	return found, nil
}

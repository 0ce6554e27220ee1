package measure

import (
	"fmt"
	"strings"
	"time"
)

// Markdown returns the report as a section of a page, with the same figures as Print.
func (r *Report) Markdown() string {
	var b strings.Builder
	m := &r.Machine
	fmt.Fprintf(&b, "## %s\n\nMeasures: %s.\n\n", r.Suite, r.About)
	fmt.Fprintf(&b, "%s, %d cores, %d MB, %s, %s, %s, GOMAXPROCS %d; %s. Medians of %d runs. The host gave %.1f %% of the processor time to others.\n",
		m.CPU, m.Cores, m.MemoryMB, m.Kernel, m.Disk, m.GoVersion, m.GOMAXPROCS, r.Time.Format(time.DateOnly), r.Runs, r.Stolen)
	for points := range r.cases() {
		markdownCase(&b, points)
	}
	b.WriteString("\n")
	for systems, text := range legend(r.Points) {
		fmt.Fprintf(&b, "- **%s**: %s\n", systems, text)
	}
	return b.String()
}

func markdownCase(b *strings.Builder, points []Point) {
	ours := firstOurs(points)
	rows := [][]string{{points[0].Case, points[0].heading(), "min–max", "ours/it", "p50", "p99", "p99.9", "max", "samples", "also"}}
	for i := range points {
		p := &points[i]
		latency := make([]string, 5)
		if l := p.Latency; l != nil {
			latency = []string{Span(l.P50), Span(l.P99), Span(l.P999), Span(l.Max), Number(float64(l.Samples))}
		}
		row := []string{p.System, p.cell(p.Value), p.cell(p.Min()) + "–" + p.cell(p.Max()), ratio(ours, p)}
		rows = append(rows, append(append(row, latency...), more(p)))
	}
	lines, rule := make([]string, len(rows)), ""
	for column := range rows[0] {
		used := false
		for _, row := range rows[1:] {
			used = used || row[column] != ""
		}
		if !used {
			continue
		}
		rule += "|---"
		for i, row := range rows {
			lines[i] += "| " + strings.ReplaceAll(row[column], "|", `\|`) + " "
		}
	}
	fmt.Fprintf(b, "\n%s|\n%s|\n%s|\n", lines[0], rule, strings.Join(lines[1:], "|\n"))
}

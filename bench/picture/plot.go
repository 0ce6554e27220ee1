package picture

import (
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// A Plot shows latencies as lines, on a logarithmic scale.
type Plot struct {
	File, Title string
	Across      string // the name of the horizontal axis
	Logarithmic bool   // that axis too
	Lines       []Line
}

// A Line is one system's latency.
type Line struct {
	Name         string
	Ours, Dashed bool
	across, up   []float64 // up is the logarithm of nanoseconds
}

// Add appends a point.
func (l *Line) Add(x float64, nanos int64) {
	l.across, l.up = append(l.across, x), append(l.up, math.Log10(float64(nanos)))
}

// Add appends a line, unless that is empty.
func (p *Plot) Add(l Line) {
	if len(l.up) > 0 {
		p.Lines = append(p.Lines, l)
	}
}

// The size of a plot, and the edges of its grid.
const (
	plotWidth, plotHeight                    = 780, 320
	gridLeft, gridRight, gridTop, gridBottom = 64, 540, 44, 270
)

// Save writes a plot with at least one line into a directory, as SVG.
func (p *Plot) Save(dir string) error {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" role="img" aria-label="%[3]s">
<style>
text { font: 12px system-ui, sans-serif; fill: #1c2330 } .title { font-weight: 600; font-size: 13px } .back { fill: #fff } .grid { stroke: #e3e6eb }
polyline { fill: none; stroke-width: 2; stroke: #8d97a8 } .ours { stroke: #2459c4 } .dashed { stroke-dasharray: 5 4 }
@media (prefers-color-scheme: dark) { text { fill: #dfe4ec } .ours { stroke: #7aa7ff } .grid { stroke: #2a313c } .back { fill: #0d1117 } }
</style>
<rect class="back" width="%[1]d" height="%[2]d"/><text class="title" x="10" y="24">%[3]s</text>
`, plotWidth, plotHeight, html.EscapeString(p.Title))
	x, y := p.drawAxes(&b)
	for i, l := range p.Lines {
		var classes, points []string
		if l.Ours {
			classes = append(classes, "ours")
		}
		if l.Dashed {
			classes = append(classes, "dashed")
		}
		for k := range l.up {
			points = append(points, fmt.Sprintf("%.1f,%.1f", x(l.across[k]), y(l.up[k])))
		}
		class, row := strings.Join(classes, " "), gridTop+6+20*i
		fmt.Fprintf(&b, `<polyline class="%s" points="%s"/>`+"\n", class, strings.Join(points, " "))
		fmt.Fprintf(&b, `<polyline class="%s" points="%d,%d %d,%d"/><text x="%d" y="%d">%s</text>`+"\n",
			class, gridRight+16, row, gridRight+40, row, gridRight+46, row+4, html.EscapeString(l.Name))
	}
	return os.WriteFile(filepath.Join(dir, p.File), []byte(b.String()+"</svg>\n"), 0o644)
}

// drawAxes draws a grid that fits all lines, and returns the functions that place a point in it.
func (p *Plot) drawAxes(b *strings.Builder) (x, y func(float64) float64) {
	var across, up []float64
	for _, l := range p.Lines {
		across, up = append(across, l.across...), append(up, l.up...)
	}
	slices.Sort(across)
	across = slices.Compact(across)
	first, last := across[0], across[len(across)-1]
	low, high := math.Floor(slices.Min(up)), math.Floor(slices.Max(up))+1
	y = func(v float64) float64 { return gridBottom - (v-low)/(high-low)*(gridBottom-gridTop) }
	x = func(v float64) float64 {
		share := v / last
		if p.Logarithmic && last > first {
			share = math.Log(v/first) / math.Log(last/first)
		}
		return gridLeft + share*(gridRight-gridLeft)
	}
	for v := low; v <= high; v++ {
		fmt.Fprintf(b, `<path class="grid" d="M%d %.1fH%d"/><text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n",
			gridLeft, y(v), gridRight, gridLeft-8, y(v)+4, measure.Span(int64(math.Pow10(int(v)))))
	}
	for _, v := range across {
		fmt.Fprintf(b, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n", x(v), gridBottom+18, measure.Number(v))
	}
	fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle">%s</text>`+"\n", (gridLeft+gridRight)/2, gridBottom+38, html.EscapeString(p.Across))
	return x, y
}

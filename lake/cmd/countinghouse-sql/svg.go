package main

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/lake/query"
)

// A picture has one panel for each instrument, at most panelsMax. It shows candles if the
// rows have open, high, low and close, as those of bars do, otherwise a line for each
// numeric column.
const (
	panelWidth, panelHeight = 900, 260
	marginLeft, marginTop   = 70, 30
	panelsMax               = 12
	pointsMax               = 5000
)

var lineColours = []string{"#1f77b4", "#ff7f0e", "#2ca02c", "#9467bd", "#8c564b", "#17becf"}

type point struct {
	at     float64 // seconds since 1970
	values []float64
}

// writeSVG draws a result that has a column of times and columns of numbers.
func writeSVG(w io.Writer, r *query.Result) error {
	var at, group = -1, -1
	var numbers []int
	for i, c := range r.Columns {
		switch kind := c.Type.String(); {
		case at < 0 && (strings.HasPrefix(kind, "TIMESTAMP") || kind == "DATE"):
			at = i
		case number(c.Type):
			numbers = append(numbers, i)
		case group < 0:
			group = i
		}
	}
	if at < 0 || len(numbers) == 0 {
		return fmt.Errorf("a picture needs a column of times and one of numbers, such as those of bars('1m'); there are %s", strings.Join(names(r), ", "))
	}
	candles := columnsNamed(r, "open", "high", "low", "close")
	if candles != nil {
		numbers = candles
	}
	panels, order, total := make(map[string][]point), []string(nil), 0
	err := eachRow(r, "", func(values []string) error {
		name := ""
		if group >= 0 {
			name = strings.Clone(values[group])
		}
		p := point{values: make([]float64, len(numbers))}
		t, err := parseTime(values[at])
		if err != nil {
			return nil // null
		}
		p.at = t
		for k, i := range numbers {
			if p.values[k], err = strconv.ParseFloat(values[i], 64); err != nil {
				p.values[k] = math.NaN()
			}
		}
		if _, ok := panels[name]; !ok {
			order = append(order, name)
		}
		panels[name] = append(panels[name], p)
		if total++; total > pointsMax || len(order) > panelsMax {
			return fmt.Errorf("a picture shows %d rows of %d groups at most: ask for less", pointsMax, panelsMax)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if total == 0 {
		return errors.New("there are no rows to draw")
	}
	fmt.Fprintf(w, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">`+"\n", panelWidth+marginLeft+20, max(len(order), 1)*(panelHeight+2*marginTop))
	fmt.Fprintln(w, `<rect width="100%" height="100%" fill="white"/>`)
	for i, name := range order {
		labels := make([]string, len(numbers))
		for k, n := range numbers {
			labels[k] = r.Columns[n].Name
		}
		drawPanel(w, name, panels[name], labels, candles != nil, marginTop+i*(panelHeight+2*marginTop), r.Columns[at].Type.Zone())
	}
	_, err = fmt.Fprintln(w, "</svg>")
	return err
}

// columnsNamed returns the indexes of columns, nil if one is missing.
func columnsNamed(r *query.Result, wanted ...string) (out []int) {
	for _, name := range wanted {
		i := slices.IndexFunc(r.Columns, func(c query.Column) bool { return c.Name == name })
		if i < 0 {
			return nil
		}
		out = append(out, i)
	}
	return out
}

func parseTime(s string) (float64, error) {
	for _, layout := range []string{"2006-01-02 15:04:05.999999-07", "2006-01-02 15:04:05.999999-07:00", "2006-01-02 15:04:05.999999", time.DateOnly} {
		if t, err := time.Parse(layout, s); err == nil {
			return float64(t.UnixMicro()) / 1e6, nil
		}
	}
	return 0, fmt.Errorf("%q is not a time", s)
}

func drawPanel(w io.Writer, name string, points []point, labels []string, candles bool, top int, zone *time.Location) {
	slices.SortFunc(points, func(a, b point) int { return cmp.Compare(a.at, b.at) })
	low, high := math.Inf(1), math.Inf(-1)
	for _, p := range points {
		for _, v := range p.values {
			if !math.IsNaN(v) {
				low, high = min(low, v), max(high, v)
			}
		}
	}
	if high == low {
		low, high = low-1, high+1
	}
	first, last := points[0].at, points[len(points)-1].at
	step := panelWidth / float64(len(points)+1)
	span := max(last-first, 1e-6)
	x := func(p point) float64 { return marginLeft + step + (p.at-first)/span*(panelWidth-2*step) }
	y := func(v float64) float64 { return float64(top) + panelHeight*(high-v)/(high-low) }
	fmt.Fprintf(w, `<text x="%d" y="%d" font-weight="bold">%s</text>`+"\n", marginLeft, top-8, html.EscapeString(output.Visible(name)))
	for i := range 5 {
		v := low + (high-low)*float64(i)/4
		fmt.Fprintf(w, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1f" stroke="#ddd"/><text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n",
			marginLeft, marginLeft+panelWidth, y(v), y(v), marginLeft-6, y(v)+4, strconv.FormatFloat(v, 'f', decimalsFor(high-low), 64))
	}
	for i := range 5 {
		t := first + span*float64(i)/4
		layout := "15:04:05"
		if span > 48*3600 {
			layout = time.DateOnly
		}
		fmt.Fprintf(w, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n", marginLeft+step+float64(i)/4*(panelWidth-2*step), top+panelHeight+16, time.Unix(int64(t), 0).In(zone).Format(layout))
	}
	if candles {
		for _, p := range points {
			open, high, low, closing := p.values[0], p.values[1], p.values[2], p.values[3]
			colour := "#2a9d5c"
			if closing < open {
				colour = "#d1495b"
			}
			body := max(min(step*0.7, 14), 1)
			fmt.Fprintf(w, `<line x1="%.1f" x2="%.1f" y1="%.1f" y2="%.1f" stroke="%s"/><rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="%s"/>`+"\n",
				x(p), x(p), y(high), y(low), colour, x(p)-body/2, y(max(open, closing)), body, max(math.Abs(y(open)-y(closing)), 1), colour)
		}
		return
	}
	for k, label := range labels {
		colour := lineColours[k%len(lineColours)]
		var path strings.Builder
		for _, p := range points {
			if !math.IsNaN(p.values[k]) {
				fmt.Fprintf(&path, "%.1f,%.1f ", x(p), y(p.values[k]))
			}
		}
		fmt.Fprintf(w, `<polyline points="%s" fill="none" stroke="%s"/><text x="%d" y="%d" fill="%s" text-anchor="end">%s</text>`+"\n",
			path.String(), colour, marginLeft+panelWidth-k*90, top-8, colour, html.EscapeString(output.Visible(label)))
	}
}

// decimalsFor returns how many decimals the labels of a scale need to differ.
func decimalsFor(span float64) int { return max(0, int(math.Ceil(1-math.Log10(span)))) }

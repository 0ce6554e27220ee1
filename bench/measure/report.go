package measure

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"
)

// Report is everything that one suite measured.
type Report struct {
	Suite       string       `json:"suite"`
	About       string       `json:"about"`
	Time        time.Time    `json:"time"`
	Took        string       `json:"took"`
	Machine     Machine      `json:"machine"`
	Quick       bool         `json:"quick"`
	Runs        int          `json:"runs"`
	Stolen      float64      `json:"stolen_percent"` // share of the demanded processor time that the hypervisor stole
	Points      []Point      `json:"points"`
	Comparisons []Comparison `json:"comparisons"`
}

// Comparison pairs one of our figures with another system's in the same case.
type Comparison struct {
	Name          string  `json:"name"`
	Ours          float64 `json:"ours"`
	Theirs        float64 `json:"theirs"`
	Unit          string  `json:"unit"`
	Ratio         float64 `json:"ratio"` // ours / theirs
	LowerIsBetter bool    `json:"lower_is_better"`
	// Decided is false where the ranges of the runs overlap: the difference may be chance.
	Decided bool `json:"decided"`
}

// Better says whether ours is at least as good as theirs, by the medians.
func (c *Comparison) Better() bool { return c.LowerIsBetter == (c.Ratio < 1) || c.Ratio == 1 }

// Report returns what the suite measured so far.
func (b *Bench) Report(s Suite, m Machine, start time.Time) Report {
	return Report{
		Suite: s.Name, About: s.About, Time: start.UTC().Truncate(time.Second),
		Took:    time.Since(start).Round(time.Second).String(),
		Machine: m, Quick: b.Quick, Runs: max(b.Runs, 1),
		Points: b.points, Comparisons: compare(s.Name, b.points),
	}
}

func compare(suite string, points []Point) []Comparison {
	out := []Comparison{}
	for i := range points {
		ours := &points[i]
		if !ours.Ours {
			continue
		}
		for j := range points {
			theirs := &points[j]
			if theirs.Ours || theirs.Case != ours.Case || theirs.Unit != ours.Unit || theirs.Value == 0 {
				continue
			}
			out = append(out, Comparison{
				Name: fmt.Sprintf("%s: %s: %s / %s", suite, ours.Case, ours.System, theirs.System),
				Ours: ours.Value, Theirs: theirs.Value, Unit: ours.Unit,
				Ratio: ours.Value / theirs.Value, LowerIsBetter: ours.LowerIsBetter,
				Decided: ours.Min() > theirs.Max() || ours.Max() < theirs.Min(),
			})
		}
	}
	return out
}

// WriteJSON writes v, indented, to a file, whose directory it creates.
func WriteJSON(name string, v any) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(name, append(b, '\n'), 0o644)
}

// Print writes one table per case. Ratios are relative to the first of our contestants.
func (r *Report) Print(w io.Writer) error {
	if _, err := fmt.Fprintf(w, "\n%s: %s\n", r.Suite, r.About); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(w, "  %.1f %% of the processor time that was wanted meanwhile, the host gave to others\n", r.Stolen); err != nil {
		return err
	}
	for points := range r.cases() {
		if err := printCase(w, points); err != nil {
			return err
		}
	}
	return printLegend(w, r.Points)
}

// cases yields the points of each case.
func (r *Report) cases() iter.Seq[[]Point] {
	return func(yield func([]Point) bool) {
		for rest := r.Points; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Case == rest[0].Case && rest[n].Unit == rest[0].Unit {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// firstOurs returns the first of our contestants, or nil.
func firstOurs(points []Point) *Point {
	if i := slices.IndexFunc(points, func(p Point) bool { return p.Ours }); i >= 0 {
		return &points[i]
	}
	return nil
}

// heading names the column of a point's figure.
func (p *Point) heading() string {
	if p.Unit == "ns" {
		return "time"
	}
	return p.Unit
}

// cell prints a value in that column.
func (p *Point) cell(v float64) string {
	if p.Unit == "ns" {
		return Span(int64(math.Round(v)))
	}
	return Number(v)
}

func printCase(w io.Writer, points []Point) error {
	ours := firstOurs(points)
	_, _ = fmt.Fprintf(w, "\n  %s\n", points[0].Case)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintf(t, "  \t%s\tmin–max\tours/it\tp50\tp99\tp99.9\tmax\t\n", points[0].heading())
	for i := range points {
		p := &points[i]
		_, _ = fmt.Fprintf(t, "  %s\t%s\t%s–%s\t%s\t%s\n", p.System, p.cell(p.Value), p.cell(p.Min()), p.cell(p.Max()), ratio(ours, p), latencies(p.Latency))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	return printMore(w, points)
}

// ratio formats ours/p, with a ~ if the difference is undecided.
func ratio(ours, p *Point) string {
	if ours == nil || ours == p || p.Value == 0 {
		return ""
	}
	s := fmt.Sprintf("%.2f", ours.Value/p.Value)
	if ours.Min() <= p.Max() && p.Min() <= ours.Max() {
		return "~" + s
	}
	return s
}

func latencies(l *Latency) string {
	if l == nil {
		return "\t\t\t\t"
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s\t", Span(l.P50), Span(l.P99), Span(l.P999), Span(l.Max))
}

// more lists the further figures of a point.
func more(p *Point) string {
	var parts []string
	for _, name := range sortedKeys(p.More) {
		parts = append(parts, name+" "+Number(p.More[name]))
	}
	return strings.Join(parts, "; ")
}

// printMore writes the further figures of a case.
func printMore(w io.Writer, points []Point) error {
	for _, p := range points {
		if len(p.More) == 0 {
			continue
		}
		if err := printWrapped(w, "    "+p.System+": ", more(&p)); err != nil {
			return err
		}
	}
	return nil
}

// legend yields each distinct note once, after the contestants that it is about.
func legend(points []Point) iter.Seq2[string, string] {
	var texts []string
	systems := map[string][]string{}
	for _, p := range points {
		text := strings.Join(slices.DeleteFunc([]string{p.Durable, p.Note}, func(s string) bool { return s == "" }), "; ")
		if text == "" || slices.Contains(systems[text], p.System) {
			continue
		}
		if systems[text] == nil {
			texts = append(texts, text)
		}
		systems[text] = append(systems[text], p.System)
	}
	return func(yield func(string, string) bool) {
		for _, text := range texts {
			if !yield(strings.Join(systems[text], ", "), text) {
				return
			}
		}
	}
}

func printLegend(w io.Writer, points []Point) error {
	before := "\n  "
	for systems, text := range legend(points) {
		if err := printWrapped(w, before+systems+": ", text); err != nil {
			return err
		}
		before = "  "
	}
	return nil
}

// lineWidth is the width at which output is wrapped.
const lineWidth = 100

// printWrapped writes head and text, wrapped between words.
func printWrapped(w io.Writer, head, text string) error {
	margin := strings.TrimPrefix(head, "\n")
	indent := strings.Repeat(" ", len(margin)-len(strings.TrimLeft(margin, " "))+2)
	line := head
	for i, word := range strings.Fields(text) {
		if i > 0 && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > lineWidth {
			if _, err := fmt.Fprintln(w, strings.TrimRight(line, " ")); err != nil {
				return err
			}
			line = indent
		} else if i > 0 {
			line += " "
		}
		line += word
	}
	_, err := fmt.Fprintln(w, strings.TrimRight(line, " "))
	return err
}

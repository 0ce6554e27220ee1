package picture

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// all returns reports that give every figure a distinct value.
func all() []measure.Report {
	var reports []measure.Report
	for i, p := range panels {
		r := measure.Report{Suite: p.suite, Runs: 3, Machine: measure.Machine{CPU: "A & B", Cores: 2}}
		for k, system := range p.systems {
			r.Points = append(r.Points, measure.Point{Case: p.name, System: system, Ours: k == 0, LowerIsBetter: i != 1, Value: float64(1000 * (i + k + 1))})
		}
		if n := len(reports); n > 0 && reports[n-1].Suite == p.suite {
			reports[n-1].Points = append(reports[n-1].Points, r.Points...)
			continue
		}
		reports = append(reports, r)
	}
	return reports
}

func TestDraw(t *testing.T) {
	var out strings.Builder
	if err := Draw(&out, all()); err != nil {
		t.Fatal(err)
	}
	for d := xml.NewDecoder(strings.NewReader(out.String())); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"A &amp; B, 2 cores", "2,000 records/s", "bars(&#39;1m&#39;)", "3.0 µs", "longer is better"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the picture lacks %q", want)
		}
	}
	if n := strings.Count(out.String(), `class="ours" x`); n != len(panels) {
		t.Errorf("%d bars are ours, want %d", n, len(panels))
	}
	if err := Draw(io.Discard, all()[1:]); !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "handoff") {
		t.Errorf("without a suite: %v", err)
	}
}

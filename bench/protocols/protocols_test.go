package protocols

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
)

func TestMain(m *testing.M) {
	defer child.Cleanup()
	m.Run()
}

// Every order gets a report, over every protocol.
func TestSuite(t *testing.T) {
	b := &measure.Bench{Runs: 1, Root: t.TempDir(), Progress: io.Discard}
	if err := runFor(t.Context(), b, 0.2); err != nil {
		t.Fatal(err)
	}
	r := b.Report(Suite(), measure.Machine{}, time.Now())
	if len(r.Points) != 8 || len(r.Comparisons) != 6 {
		t.Errorf("%d points, %d comparisons", len(r.Points), len(r.Comparisons))
	}
	for _, p := range r.Points {
		if p.Value <= 0 || p.Latency.Samples == 0 {
			t.Errorf("%s: %s: %v, %+v", p.Case, p.System, p.Value, p.Latency)
		}
		t.Logf("%s: %s: %v %+v", p.Case, p.System, p.Value, p.Latency)
	}
	if left, err := filepath.Glob(filepath.Join(b.Root, "*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

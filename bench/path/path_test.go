package path

import (
	"io"
	"log"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
)

func TestMain(m *testing.M) {
	if was, err := RunNATSChild(); was {
		log.Fatal(err)
	}
	defer child.Cleanup()
	m.Run()
}

// Every order is answered, by every system.
func TestSuite(t *testing.T) {
	b := &measure.Bench{Runs: 1, Root: t.TempDir(), Progress: io.Discard}
	if err := run(t.Context(), b, 20*time.Millisecond, layout{4, 2}); err != nil {
		t.Fatal(err)
	}
	r := b.Report(Suite(), measure.Machine{}, time.Now())
	if len(r.Points) != 17 || len(r.Comparisons) != 14 {
		t.Errorf("%d points, %d comparisons", len(r.Points), len(r.Comparisons))
	}
	for _, p := range r.Points {
		if p.Value <= 0 || p.Latency.Samples == 0 || p.Ours && p.More["exchange"+measure.PerOrder] <= 0 {
			t.Errorf("%s: %s: %v, %+v", p.Case, p.System, p.Value, p.Latency)
		}
		t.Logf("%s: %s: %v %+v", p.Case, p.System, p.Value, p.Latency)
	}
	if left, err := filepath.Glob(filepath.Join(b.Root, "*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestOnlyASustainedRateCountsTheDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for sustained, want := range map[bool]time.Duration{false: 13 * time.Second, true: 73 * time.Second} {
			answered := 0
			c := &connection{
				send:    func(int) error { return nil },
				receive: func() (int, error) { <-time.After(time.Second); answered++; return answered, nil },
				drain:   func() error { <-time.After(time.Minute); return nil },
			}
			latency, took, err := (&load{window: 4, sustained: sustained}).drive(c, 10*time.Second)
			if l := latency.Latency(); err != nil || took != want || l.Samples != 13 || time.Duration(l.P50).Round(time.Second) != 4*time.Second {
				t.Errorf("sustained %v: took %v, %+v, %v", sustained, took, l, err)
			}
		}
	})
}

package results

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
)

func TestPageOfARun(t *testing.T) {
	dir, start := t.TempDir(), time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	for name, v := range map[string]any{
		Quick: []int{1},
		"writes.json": measure.Report{Suite: "writes", Time: start, Points: []measure.Point{
			{Case: "a|b", System: "ours", Ours: true, Unit: "records/s", Value: 2000, Values: []float64{1000, 2000, 3000}, Durable: "on a quorum"},
			{Case: "a|b", System: "theirs", Unit: "records/s", Value: 1000, Values: []float64{900, 1000, 1100}},
		}},
		"reads.json": measure.Report{Suite: "reads", Time: start.Add(time.Hour), Points: []measure.Point{{
			Case: "by id", System: "ours", Ours: true, Unit: "ns", Value: 5, Values: []float64{5},
			Latency: &measure.Latency{Samples: 7, P50: 5, P99: 1500, P999: 1600, Max: 2e6}, More: map[string]float64{"misses": 3},
		}}},
	} {
		if err := measure.WriteJSON(filepath.Join(dir, name), v); err != nil {
			t.Fatal(err)
		}
	}
	reports, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	rest := Page(reports)
	for _, want := range []string{
		"## writes\n",
		"| a\\|b | records/s | min–max | ours/it |\n|---|---|---|---|\n| ours | 2k | 1k–3k |  |\n| theirs | 1k | 900–1.10k | ~2.00 |\n",
		"- **ours**: on a quorum\n",
		"## reads\n",
		"| ours | 5ns | 5ns–5ns | 5ns | 1.50µs | 1.60µs | 2ms | 7 | misses 3 |\n",
	} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("no %q in:\n%s", want, rest)
		}
		rest = after
	}

	if err := os.WriteFile(filepath.Join(dir, "reads.json"), []byte("{"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), "reads.json") {
		t.Errorf("a damaged file: %v", err)
	}
}

func TestSummaryShowsTheBestPeer(t *testing.T) {
	reports, err := Load(".")
	if err != nil {
		t.Fatal(err)
	}
	ingest := &reports[slices.IndexFunc(reports, func(r measure.Report) bool { return r.Suite == "ingest" })]
	for system, value := range map[string]float64{"fast peer": 8e9, "faster peer": 9e9, "other floor": 1e10, "countinghouse, otherwise": 1e10} {
		ingest.Points = append(ingest.Points, measure.Point{Case: "batch 1, 8 in flight, 1 shard", System: system, Unit: "records/s", Value: value})
	}
	page, err := Summarize("top\n"+summaryBegin+"stale\n"+summaryEnd+"bottom\n", reports)
	if err != nil || !strings.HasPrefix(page, "top\n") || !strings.HasSuffix(page, "bottom\n") || strings.Contains(page, "stale") ||
		!strings.Contains(page, "| faster peer: 9G records/s |") {
		t.Errorf("%v:\n%s", err, page)
	}
	if _, err := Summarize("top\n", reports); err == nil {
		t.Error("a page without the comments is accepted")
	}
	ingest.Points = nil
	if _, err := Summarize(page, reports); err == nil || !strings.Contains(err.Error(), "ingest") {
		t.Errorf("without figures: %v", err)
	}
}

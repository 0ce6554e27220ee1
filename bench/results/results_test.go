package results

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/bench/measure"
)

func TestTablesGiveTheRatioAndTheCommit(t *testing.T) {
	point := func(system string, value float64) measure.Point {
		return measure.Point{Case: TopRate, System: system, Value: value, Latency: &measure.Latency{P99: 2e6}}
	}
	r := &measure.Report{Suite: PeerSuite, Machine: measure.Machine{Commit: "abc"}, Points: []measure.Point{point(ThroughTrader, 3000), point(NATS, 4000)}}
	for _, want := range []string{"| " + NATS + " | 4k | 2ms |", "0.75 times", "commit `abc`"} {
		if got := Tables(r); !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
	r.Points = r.Points[:1]
	if got := Tables(r); strings.Contains(got, "NATS") {
		t.Errorf("NATS was not measured:\n%s", got)
	}
}

func TestFillReplacesOnlyTheTables(t *testing.T) {
	var old string
	for suite := range writers {
		old += "prose\n" + fmt.Sprintf(tablesBegin, suite) + "stale\n" + tablesEnd
	}
	page, err := Fill(old, ".")
	if err != nil || strings.Contains(page, "stale") || strings.Count(page, "prose") != len(writers) {
		t.Errorf("%v:\n%s", err, page)
	}
	if _, err := Fill(strings.Replace(old, tablesEnd, "", 1), "."); err == nil {
		t.Error("a page that lacks a comment is accepted")
	}
}

func TestAWrongReportIsNamed(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"{", `{"suite": "other"}`} {
		if err := os.WriteFile(filepath.Join(dir, "peer.json"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := load(dir, PeerSuite); err == nil || !strings.Contains(err.Error(), "peer.json") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestHeadlinesMarkTheWinnerAndLeaveNoRowOut(t *testing.T) {
	point := func(system string, value float64, p99 int64) measure.Point {
		return measure.Point{Case: "c", System: system, Value: value, Latency: &measure.Latency{P50: 5e6, P99: p99}}
	}
	r := &measure.Report{Runs: 3, Points: []measure.Point{point("us", 47_491, 1598e6), point("them", 14_000, 403_000)}}
	c := comparison{rows: []headline{{words{"a"}, "c", "us", "them", perSecond}, {words{"b"}, "c", "us", "them", tail}, {words{"c"}, "c", "us", "them", median}}}
	var b strings.Builder
	err := c.write(&b, r, English)
	const want = "| a | **47,500** | 14,000 |\n| b | 1,600 ms | **0.4 ms** |\n| c | 5 ms | 5 ms |\n"
	if got := b.String(); err != nil || !strings.HasSuffix(got, want) || !strings.Contains(got, "medians of 3 runs") {
		t.Errorf("%v:\n%s", err, got)
	}
	r.Points = r.Points[:1]
	if err := c.write(&b, r, Chinese); err == nil {
		t.Error("a report without the peer is accepted")
	}
}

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
	r := &measure.Report{Suite: PeerSuite, Machine: measure.Machine{Commit: "abc"}, Points: []measure.Point{point(ThroughSubmitAll, 3000), point(NATS, 4000)}}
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

package postgres

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// The suite itself checks that both systems give the same answers.
func TestBothSystemsAgreeAndAreInTheTable(t *testing.T) {
	if _, err := findPrograms(); err != nil {
		t.Skip("PostgreSQL's server is not installed")
	}
	defer child.Cleanup()
	b := &measure.Bench{Quick: true, Runs: 1, Root: os.TempDir(), Progress: t.Output()} // PostgreSQL's user cannot enter t.TempDir
	if err := run(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	report := b.Report(Suite(), measure.Machine{}, time.Now())
	for _, want := range []string{"| durable trades from 64 callers |", "| durable trades from 64 callers of one Go Writer |", "1,000 at a time, with indexes |", "one at a time, in three copies |", "| a day's fees from fills |", "| an account's last 50 fills |", "| 20 levels of depth |", "| … over HTTP |", "with 2,000 instruments |", "a tenth of the trades"} {
		if table := results.Tables(&report); !strings.Contains(table, want) {
			t.Errorf("no %q in:\n%s", want, table)
		}
	}
}

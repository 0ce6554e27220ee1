package path

import (
	"log"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

func TestMain(m *testing.M) {
	if was, err := RunNATSChild(); was {
		log.Fatal(err)
	}
	defer child.Cleanup()
	m.Run()
}

func TestEverySystemAnswersAndIsInItsTables(t *testing.T) {
	for _, suite := range []struct {
		name   string
		length time.Duration
		rigs   []*rig
		points int
	}{
		{results.LastingSuite, 10 * time.Millisecond, lasting(), 7},
		{results.AloneSuite, 10 * time.Millisecond, alone(), 2},
		{results.PeerSuite, 10 * time.Millisecond, besideThePeer(2, 100), 5},
		{results.PathSuite, 20 * time.Millisecond, eachProtocol(), 8},
		{results.SitesSuite, 50 * time.Millisecond, twoSites(), 2},
	} {
		t.Run(suite.name, func(t *testing.T) {
			b := &measure.Bench{Runs: 1, Root: t.TempDir(), Progress: t.Output()}
			if err := runRigs(t.Context(), b, suite.length, suite.rigs); err != nil {
				t.Fatal(err)
			}
			r := b.Report(measure.Suite{Name: suite.name}, measure.Machine{}, time.Now())
			tables := results.Tables(&r)
			if len(r.Points) != suite.points || strings.Contains(tables, "NaN") {
				t.Errorf("%d points:\n%s", len(r.Points), tables)
			}
			for _, p := range r.Points {
				if p.Value <= 0 || p.Latency.Samples == 0 || p.More["leader"+measure.PerOrder] <= 0 {
					t.Errorf("%+v", p)
				}
				if !strings.Contains(tables, "| "+p.System+" |") {
					t.Errorf("no row for %s:\n%s", p.System, tables)
				}
			}
			if left, err := filepath.Glob(filepath.Join(b.Root, "*")); err != nil || len(left) > 0 {
				t.Errorf("left behind: %v, %v", left, err)
			}
		})
	}
}

func TestOnlyKeepsTheTrialThatACaseNeeds(t *testing.T) {
	rigs := besideThePeer(0, 0)
	all := choose(&measure.Bench{Only: regexp.MustCompile("^half.*countinghouse")}, rigs)
	if len(all) != 2 || all[0].load.name != results.TopRate || all[0].who.Ours || all[1].load.name != results.HalfRate {
		t.Errorf("%+v", all)
	}
}

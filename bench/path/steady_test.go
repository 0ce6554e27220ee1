package path

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

func TestSteadySuiteYieldsEveryAimAndBothPlots(t *testing.T) {
	b := &measure.Bench{Runs: 1, Root: t.TempDir(), Progress: t.Output()}
	if err := (&steady{length: 20 * time.Millisecond, resting: 100, traders: 2, large: layout{1000, 4}}).run(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	r := b.Report(SteadySuite(), measure.Machine{}, time.Now())
	if aims := results.Aims(&r); strings.Count(aims, "\n") != 2+17 || strings.Contains(aims, "NaN") {
		t.Error(aims)
	}
	for _, p := range r.Points {
		if p.System == results.AllFar && time.Duration(p.Value) < 2*results.RoundTrip {
			t.Errorf("a link has no delay: %v", time.Duration(p.Value))
		}
	}
	plots, dir := results.Plots(r), t.ArtifactDir()
	if len(plots) != 2 || len(plots[0].Lines) != 4 || len(plots[1].Lines) != 3 {
		t.Fatalf("%+v", plots)
	}
	for _, p := range plots {
		if err := p.Save(dir); err != nil {
			t.Fatal(err)
		}
		svg, _ := os.ReadFile(filepath.Join(dir, p.File))
		if err := xml.Unmarshal(svg, new(struct{})); err != nil || strings.Contains(string(svg), "NaN") {
			t.Errorf("%v: %s", err, svg)
		}
	}
	if err := measure.WriteJSON(filepath.Join(dir, "steady.json"), r); err != nil {
		t.Error(err)
	}
}

func TestTheSuitesBesideThePeerYieldEveryAim(t *testing.T) {
	const length = 10 * time.Millisecond
	for aims, rigs := range map[int][]*rig{7: (&steady{traders: 2, history: 100}).besideThePeer(), 4: append(alone(), lasting()...)} {
		b := &measure.Bench{Runs: 1, Root: t.TempDir(), Progress: t.Output()}
		if err := runRigs(t.Context(), b, length, rigs, nil); err != nil {
			t.Fatal(err)
		}
		r := b.Report(PeerSuite(), measure.Machine{}, time.Now())
		if table := results.PeerAims(&r); strings.Count(table, "\n") != 2+aims || strings.Contains(table, "NaN") {
			t.Error(table)
		}
	}
}

func TestAStallIsChargedToEveryOrderThatWasDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan int, 1000)
		o, err := offer(&connection{
			send: func(id int) error {
				if id == 201 {
					time.Sleep(500 * time.Millisecond)
				}
				time.AfterFunc(time.Millisecond, func() { answers <- id })
				return nil
			},
			receive: func() (int, error) { return <-answers, nil },
		}, 100, 5*time.Second, 5)
		if series := o.series(); err != nil || o.all.Latency().Samples != 500 || series[2].P99 < 490e6 || spread(series) < 490 || spread(series) > 502 {
			t.Errorf("%+v, %v", series, err)
		}
	})
}

func TestOnlyKeepsTheTrialThatACaseNeeds(t *testing.T) {
	rigs := new(steady).besideThePeer()
	all := choose(&measure.Bench{Only: regexp.MustCompile("^half.*countinghouse")}, rigs)
	if len(all) != 2 || all[0].load.name != results.TopRate || all[0].who.Ours || all[1].load.name != results.HalfRate {
		t.Errorf("%+v", all)
	}
}

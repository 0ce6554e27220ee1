package exchange

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// A long name waits if a pattern misleads. A standby learns the name from the records.
func TestLongNamesFollowTheirFile(t *testing.T) {
	long.Scenario(t)
	const option, misled = "BTC-27DEC24-100000-C", "ETH-27DEC24-4000-C"
	storage := startShards(t, []localcluster.Shard{
		{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"*"}, Replicas: 1},
		{Name: "s2", Instruments: []string{"IF2501"}, Patterns: []string{"ETH-27DEC24*"}, Replicas: 1},
	})
	config := testConfig(t, storage.Map())
	file := contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	file.write(contracts("IF2501", option, misled))
	config.InstrumentFile = file.path
	x := open(t, config)
	awaitListed(t, x, "IF2501", placement.Stream(option))
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}

	passive := testConfig(t, storage.Map())
	passive.InstrumentFile = file.path
	s, want := follow(t, passive), state(t, x)
	mustEqual(t, "the standby", want, caughtUp(t, s, want.GlobalSeq))
	y, err := s.TakeOver(t.Context(), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	all, r := y.Router().Instruments(), y.Recovery()
	if len(all) != 2 || all[1].Terms.Name() != option || r.Listed != 0 || !strings.Contains(fmt.Sprint(r.Postponed), "give that shard the pattern ETH-27DE*") {
		t.Errorf("after the takeover: %+v, %+v", all, r)
	}
}

package sim

import (
	"context"
	"flag"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/sweep"
)

var (
	firstSeed = flag.Int("first", 1, "the first seed of TestInvariantsHold")
	lastSeed  = flag.Int("last", 200, "its last seed")
)

func TestInvariantsHold(t *testing.T) {
	long.Scenario(t)
	sample, counts := sweep.OneIn(t, 4), map[string]int{}
	for i := range sample.Below(*lastSeed + 1 - *firstSeed) {
		r := Run(uint64(*firstSeed+i), nil)
		if r.Err != nil {
			t.Fatalf("seed %d: %v\nmake simulate SEEDS=%[1]d", *firstSeed+i, r.Err)
		}
		for what, n := range r.Counts {
			counts[what] += n
		}
	}
	wanted := []string{
		"taken over", "trimmed", "sealed", "unfinished transaction", "giant transaction", "kill in a blast", "stale journal", "has data without a journal", "has a journal without a name",
		"restores from the lake", "accepts the loss of stored records", "records are voided", "retracts", "starting without the shards",
		"sets a foreign outbox aside", "a checkpoint is set aside", "streams have arrived", "calls the move off", "holds", "2 at once", "3 at once",
		"stranded", "hollowed", "blackout", "marooned", "deposed", "has a final order", "sends again",
	}
	for _, faults := range [][]fault{shardFaults, damages, otherFaults} {
		for _, f := range faults {
			wanted = append(wanted, f.name)
		}
	}
	for _, what := range wanted {
		if sample.Full() && counts[what] == 0 {
			t.Errorf("no run had the event %q", what)
		}
	}
	t.Log(counts)
}

func TestSeedReproducesRun(t *testing.T) {
	seen := map[uint32]bool{}
	for seed := range uint64(6) {
		var first, second strings.Builder
		hash := Run(seed, nil).Hash
		if Run(seed, &first).Hash != hash || Run(seed, &second).Hash != hash || first.String() != second.String() {
			t.Errorf("seed %d: the runs differ", seed)
		}
		if seen[hash] || first.Len() == 0 {
			t.Errorf("seed %d has no trace of its own", seed)
		}
		seen[hash] = true
	}
}

func TestTwoSitesSwitchAndAreLost(t *testing.T) {
	long.Scenario(t)
	counts := map[string]int{}
	for seed := range uint64(*siteSeeds) {
		w := newWorld(seed, nil)
		w.addSite()
		if w.play((*person).migrate); w.result.Err != nil {
			t.Errorf("variant %d: %v", seed, w.result.Err)
		}
		for what, n := range w.result.Counts {
			counts[what] += n
		}
	}
	for _, what := range []string{"this site has handed over to the other one", "takes over from the other site", "an operator has promoted this site", "emptied", "trimmed"} {
		if t.Log(what, counts[what]); counts[what] == 0 {
			t.Errorf("no run had the event %q", what)
		}
	}
}

func TestDisastersKeepWhatBothSitesHad(t *testing.T) {
	long.Scenario(t)
	for i, event := range []string{"loses a site", "loses a site while the other copies", "declares that a site counts", "doubts a slow link", "doubts a site that refuses"} {
		count := 0
		for seed := range uint64(*siteSeeds / 4) {
			w := newWorld(seed, nil)
			w.giantDue, w.retention.BytesMax = false, math.MaxInt64
			w.addSite()
			w.play(func(p *person, ctx context.Context) {
				p.sleep(ctx, 2*time.Second)
				disasters[i](p, ctx)
			})
			if count += w.result.Counts[event]; w.result.Err != nil {
				t.Errorf("%s, variant %d: %v", event, seed, w.result.Err)
			}
		}
		if count == 0 {
			t.Errorf("no run had the event %q", event)
		}
	}
}

var siteSeeds = flag.Int("site-seeds", 12, "runs with two sites")

// Few storms end in a history cut, so these begin with a loss that needs one.
func TestAReplicaCopiesAHistoryCut(t *testing.T) {
	cuts := 0
	for seed := range uint64(*siteSeeds) {
		w := newWorld(seed, nil)
		w.retention.Keep = time.Millisecond
		w.play(func(p *person, ctx context.Context) {
			p.forfeit(ctx)
			p.seedLate(ctx)
		})
		if cuts += w.result.Counts["seeds a replica with a history cut"]; w.result.Err != nil {
			t.Errorf("variant %d: %v", seed, w.result.Err)
		}
	}
	if t.Log(cuts, "cuts"); cuts == 0 {
		t.Error("no history had a cut")
	}
}

var blackoutSeeds = flag.Int("blackout-seeds", 24, "runs in which all machines lose power")

func TestStaggeredPowerCutsNeedNoPerson(t *testing.T) {
	long.Scenario(t)
	ahead := 0
	for seed := range uint64(*blackoutSeeds) {
		w := newWorld(seed, nil)
		w.giantDue, w.checkpointEvery = false, checkEvery
		w.play((*person).blackout)
		if w.result.Err != nil {
			t.Errorf("variant %d: %v", seed, w.result.Err)
		}
		ahead += w.result.Counts["the state file is ahead of the outbox, which has lost its end"]
	}
	t.Log(ahead, "state files were ahead")
	if ahead == 0 {
		t.Error("no state file was ahead of its records")
	}
}

package sim

import (
	"flag"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/sweep"
)

var (
	firstSeed = flag.Int("first", 1, "the first seed of TestInvariantsHold")
	lastSeed  = flag.Int("last", 200, "its last seed")
)

func TestInvariantsHold(t *testing.T) {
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
		"taken over", "trimmed", "sealed", "unfinished transaction", "giant transaction", "kill in a blast", "stale journal", "upgrades from level",
		"restores from the lake", "accepts the loss of stored records", "records are voided", "retracts", "starting without the shards",
		"sets a foreign outbox aside", "a checkpoint is set aside", "streams have arrived", "calls the move off", "holds",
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

package export

import (
	"errors"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

// The journal keeps the records after JournalState.Exported, and when it is tight drops those before, even if a shard
// lacks them.
func TestAScratchExportNeitherHoldsNorReleasesTheJournal(t *testing.T) {
	long.Scenario(t)
	s, ctx := laketest.StartShards(t, 1), t.Context()
	x := s.StartExchange(t)
	exported := func(by *Exporter) uint64 {
		t.Helper()
		laketest.Trade(t, x, 1)
		durable := x.WaitDurable(ctx, x.Published())
		_, once := by.Once(ctx)
		state, err := s.Client.Journal(ctx)
		if err := errors.Join(durable, once, err); err != nil {
			t.Fatal(err)
		}
		return state.Exported
	}
	scratch, first := newExporter(s, openLake(t, t.TempDir())), newExporter(s, openLake(t, t.TempDir()))
	if got := exported(scratch); got != 0 {
		t.Errorf("a single export holds the journal at %d", got)
	}
	first.continuous = true
	held := exported(first)
	if held != x.Published() {
		t.Errorf("the first continuous exporter has noted %d of %d", held, x.Published())
	}
	for _, scratch.continuous = range []bool{false, true} {
		if got := exported(scratch); got != held {
			t.Errorf("another lake releases the journal up to %d, and the backup ends at %d", got, held)
		}
	}
	if got := exported(newExporter(s, first.Lake)); got != x.Published() {
		t.Errorf("a single export to the backup has noted %d of %d", got, x.Published())
	}
}

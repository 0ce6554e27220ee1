package storagenode

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestTheLeaderSaysWhyTheBackupIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes exporterNotes
		lead, state := make(chan struct{}), &storagepb.JournalState{Exported: 5, End: 9}
		expect := func(when, want string) {
			t.Helper()
			if got, _, _ := strings.Cut(notes.problem(lead, state), ":"); got != want {
				t.Errorf("%s: %q, want %q", when, got, want)
			}
		}
		failure := &storagepb.JournalNote{Failed: true, Problem: "full"}
		notes.add(lead, failure)
		expect("before any export", "full")
		notes.add(lead, new(storagepb.JournalNote))
		notes.add(lead, failure)
		expect("beside an exporter that works", "")
		time.Sleep(exportVouches)
		expect("once none works", "full")
		notes.add(lead, &storagepb.JournalNote{Problem: strings.Repeat("损", 2*problemRunesMax)})
		expect("with damage", strings.Repeat("损", problemRunesMax))
		notes.add(lead, new(storagepb.JournalNote))
		time.Sleep(2 * time.Hour)
		expect("after the exporter has gone", "no exporter has reported for 2h0m0s")
		lead = make(chan struct{})
		expect("at a new leader", "")
		time.Sleep(exporterSilence)
		expect("a minute later", "no exporter has reported for 1m0s")
		state.Exported = state.End
		expect("with a whole backup", "")
		state.Exported, state.End = 0, 0
		expect("without records", "")
		state.End = 1
		expect("just after the first record", "")
		time.Sleep(exporterSilence)
		expect("without a lake", "no lake has the records")
	})
}

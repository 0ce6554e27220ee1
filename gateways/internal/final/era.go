package final

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Era returns a context that ends when a restore or an accepted loss may have abandoned final records. Its holder must
// then drop all that it has made from records, because new ones take their numbers.
func (f *Feed) Era() context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.era
}

// History returns the name of the history that the feed reads; empty while it knows none.
func (f *Feed) History() lineage.Name {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.name
}

// Confirm asks the journal, and ends the era if the history has branched. It returns false if the journal is foreign, or
// lacks records that the feed has read. A journal that does not answer changes nothing.
func (f *Feed) Confirm(ctx context.Context) bool {
	through := f.Through()
	state, err := f.ask(ctx)
	return !errors.Is(err, lineage.ErrForeign) && (err != nil || !state.IsOpen() || state.End >= through)
}

func (f *Feed) ask(ctx context.Context) (*storagepb.JournalState, error) {
	state, err := f.storage.Journal(ctx)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	name, err := history.Continue(f.name, 0, "the journal", state.GetIdentity().Name(), state.End)
	f.enter(name)
	return state, err
}

// enter notes the history's name. Every branch ends the era, wherever it forks: the feed's users also read the shards, and
// may be ahead of it. REQUIRES: mu held.
func (f *Feed) enter(name lineage.Name) {
	if name == "" {
		return
	}
	if f.name != "" && f.name != name {
		f.abandon(fmt.Errorf("history %s has replaced %s after record %d", name.ID(), f.name.ID(), name.Shared(f.name)))
	}
	f.name = name
}

// abandon begins the next era. REQUIRES: mu held.
func (f *Feed) abandon(why error) {
	f.log.Warn("final records were abandoned: the gateway reads orders and trades anew, and resets its FIX sessions", "cause", why)
	f.endEra()
	f.era, f.endEra = context.WithCancel(context.Background())
	f.name = ""
	f.reset(false, 0)
}

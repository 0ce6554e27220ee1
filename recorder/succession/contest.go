package succession

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Contest is what the other shards say about the journal's history. The journal decides which side is foreign, but its own
// volume can be the wrong one.
type Contest struct {
	Agreed  bool    // a shard has been written in that history
	Against []error // of the shards of another history
	Silent  error   // of one that has not answered
}

// Hear takes the answer of a shard other than the journal's to client.Client.Position.
func (c *Contest) Hear(state *journal.State, shard string, at *storagepb.InstrumentsResponse, err error) {
	name, found := state.GetIdentity().Name(), at.GetIdentity().Name()
	if foreign, is := errors.AsType[*lineage.ForeignError](err); is {
		found = foreign.Found
	} else if err != nil {
		c.Silent = err
		return
	}
	switch {
	case !state.IsOpen() && name == "": // it claims nothing
	case err != nil || found != "" && (name == "" || state.IsOpen() && !name.Continues(found) && found.Check("", name, state.End) != nil):
		c.Against = append(c.Against, fmt.Errorf("%w. Shard %s says so, and no shard agrees with the journal: check the volumes of the journal's shard before you change anything else",
			&lineage.ForeignError{Part: "the journal", Own: found, Found: name}, shard))
	case found.Root() == name.Root() && at.GetDeliveryEpoch() > 0:
		c.Agreed = true
	}
}

// Lost returns an error if no shard agrees with the journal, and at least so many disagree.
func (c *Contest) Lost(shards int) error {
	if c.Agreed || len(c.Against) < shards {
		return nil
	}
	return c.Against[0]
}

// checkUncontested fails if two witnesses disagree with the journal, and no shard agrees. The exchange's own files are one
// of them if dissent is set. A silent shard may be the second, so that is an error too.
func (c *Config) checkUncontested(ctx context.Context, dissent bool) error {
	needed := 2
	if dissent {
		needed = 1
	}
	if len(c.Shards.Map().Shards) <= needed {
		return nil
	}
	state, err := c.askJournal(ctx, callWait)
	if err != nil {
		return unreachable(err)
	}
	var heard Contest
	for _, wait := range []time.Duration{glanceWait, statusWait} {
		heard = Contest{}
		for _, at := range c.positions(ctx, wait) {
			if at.shard != c.Shards.JournalShard().Name {
				heard.Hear(state, at.shard, at.InstrumentsResponse, at.err)
			}
		}
		if heard.Agreed || heard.Silent == nil {
			break
		}
	}
	if err := heard.Lost(needed); err != nil {
		return refuse("%w", err)
	}
	if dissent && !heard.Agreed && heard.Silent != nil {
		return fmt.Errorf("%w: this exchange's files and the journal are of two histories, and only another shard can say which is right: %w", ErrShards, heard.Silent)
	}
	return nil
}

// blame replaces the refusal of a named outbox if it is the journal that is foreign.
func (s *start) blame(ctx context.Context, refusal error) error {
	if s.label.History == "" || s.label.Provisional || !errors.Is(refusal, journal.ErrDiverged) {
		return refusal
	}
	err := s.checkUncontested(ctx, true)
	if foreign, is := errors.AsType[*lineage.ForeignError](err); is && foreign.Own == s.label.History {
		return err
	}
	return refusal
}

package exchange

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// claimWait is how long a start waits for a shard to take new instruments.
const claimWait = time.Second

// unlisted returns the instruments that are new among changed terms.
func unlisted(changed []order.Instrument, find func(record.Symbol) (core.InstrumentView, bool)) (fresh []record.Symbol) {
	for i := range changed {
		if _, listed := find(changed[i].Symbol); !listed {
			fresh = append(fresh, changed[i].Symbol)
		}
	}
	return fresh
}

// claimAtStart takes the new instruments whose shards have no room for them out of c, and returns why. A shard that is
// down stops no listing: its sender claims them later.
func (r *recovery) claimAtStart(c *listing.Changes, l listing.Opening) (why error) {
	if !r.recovery.Fenced || !r.Client().Map().HasPatterns() {
		return nil
	}
	for shard, refusal := range r.Claim(unlisted(c.List, l.Instrument), claimWait).Refusals() {
		if !errors.Is(refusal, rpcerr.ErrInvalid) {
			continue
		}
		why = errors.Join(why, fmt.Errorf("new instruments wait: %w", refusal))
		c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
			_, listed := l.Instrument(t.Symbol)
			s := r.Client().ByPattern(t.Symbol.String())
			return !listed && s != nil && s.Name == shard
		})
	}
	return why
}

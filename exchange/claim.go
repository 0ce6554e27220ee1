package exchange

import (
	"context"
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

// claim puts new instruments on the lists of the shards whose patterns match them. It returns the shards that have
// failed, as taken wants them.
func (x *Exchange) claim(instruments []record.Symbol, wait time.Duration) map[string]readiness {
	byShard := make(map[string][]string)
	for _, sym := range instruments {
		if s := x.client.ByPattern(sym.String()); s != nil {
			byShard[s.Name] = append(byShard[s.Name], sym.String())
		}
	}
	failed := make(map[string]readiness)
	for shard, names := range byShard {
		ctx, cancel := context.WithTimeout(x.alive, wait)
		err := x.client.Claim(ctx, shard, names)
		if cancel(); err != nil {
			failed[shard] = readiness{err: err}
		}
	}
	return failed
}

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
	if !r.recovery.Fenced || !r.client.Map().HasPatterns() {
		return nil
	}
	for shard, failed := range r.claim(unlisted(c.List, l.Instrument), claimWait) {
		if !errors.Is(failed.err, rpcerr.ErrInvalid) {
			continue
		}
		why = errors.Join(why, fmt.Errorf("new instruments wait: %w", failed.err))
		c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
			_, listed := l.Instrument(t.Symbol)
			s := r.client.ByPattern(t.Symbol.String())
			return !listed && s != nil && s.Name == shard
		})
	}
	return why
}

package exchange

import (
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// postponed holds the changes of instruments that have to wait.
type postponed struct {
	why     []error
	unowned []record.Symbol // new instruments that wait for a shard
	day     uint32
	shards  *client.Map
	tried   time.Time
	pause   time.Duration // until the next try, if nothing else changes
}

func (x *Exchange) postpone(why []error) postponed {
	return postponed{why: why, day: x.router.Day(), shards: x.Client().Map(), tried: time.Now()}
}

// due reports whether postponed changes are worth another comparison of all instruments.
func (x *Exchange) due(p *postponed) bool {
	if len(p.why) == 0 {
		return false
	}
	asked := x.Claim(p.unowned, recorder.AskTimeout)
	return x.router.Day() != p.day || x.Client().Map() != p.shards || time.Since(p.tried) >= p.pause || slices.ContainsFunc(p.why, passesSoon) ||
		slices.ContainsFunc(p.unowned, func(instrument record.Symbol) bool { return asked.Taken(instrument, x.wasListed) == nil })
}

// postponedEveryMax is the longest interval at which a postponed change is retried.
const postponedEveryMax = time.Minute

// retryAfter returns the pause after a comparison. Comparisons hold up orders, so they get a thousandth of the time.
// The faster of the last two counts, because one may have waited for something else.
func retryAfter(before, last time.Duration) time.Duration {
	return min(1000*min(before, last), postponedEveryMax)
}

// changeTerms makes the postponed changes of listed instruments at the start of a day, when the books have no day
// orders. A preview calls it with its copy of the exchange. keepInstruments retries and reports whatever fails here.
func (x *Exchange) changeTerms(now int64, e *core.Exchange) {
	wanted := x.unapplied.Load()
	if wanted == nil {
		return
	}
	l := listing.Opening{Exchange: e, Clock: func() int64 { return now }}
	c, err := listing.Difference(l, *wanted, false)
	if err != nil {
		return
	}
	c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
		_, listed := e.Instrument(t.Symbol)
		return !listed
	})
	_, _, _ = c.Apply(l)
}

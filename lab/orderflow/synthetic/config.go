package synthetic

import (
	"errors"
	"fmt"
)

// Instrument is what the generator needs to know about an instrument.
type Instrument struct {
	Reference      int64   // ticks, the initial price
	Lower, Upper   int64   // ticks, the daily limits; no order is outside them
	MaxOrderVolume int64   // lots
	Activity       float64 // share of the events, relative to the others; > 0
}

// Config describes the flow. Rates are per second of the flow's own time.
type Config struct {
	Seed        uint64
	Events      uint64 // number of events
	Start       int64  // beginning of the flow in Unix nanoseconds
	Rate        float64
	Instruments []Instrument
	Accounts    int // the flow uses accounts 1 … Accounts
	// KeepsSides refills a side of a book before it can run empty. Otherwise an order far from the market is filled now and then.
	KeepsSides bool
}

const (
	accountsMax    = 1 << 20
	instrumentsMax = 1 << 12
)

func (c *Config) check() error {
	switch {
	case len(c.Instruments) == 0 || len(c.Instruments) > instrumentsMax:
		return fmt.Errorf("synthetic flow: %d instruments: use 1 to %d", len(c.Instruments), instrumentsMax)
	case c.Accounts < 2 || c.Accounts > accountsMax:
		return fmt.Errorf("synthetic flow: %d accounts: use 2 to %d", c.Accounts, accountsMax)
	case !(c.Rate > 0) || c.Rate > 1e9:
		return fmt.Errorf("synthetic flow: rate %g: use more than 0 and at most 1e9 events a second", c.Rate)
	case c.Start < 0:
		return errors.New("synthetic flow: the start lies before 1970")
	}
	for i, in := range c.Instruments {
		if in.Lower < 1 || in.Lower >= in.Reference || in.Reference >= in.Upper || in.MaxOrderVolume < 1 || !(in.Activity > 0) {
			return fmt.Errorf("synthetic flow: instrument %d: need 1 ≤ lower < reference < upper, a volume of at least 1 and an activity above 0: %+v", i, in)
		}
	}
	return nil
}

// The shares of the event kinds in percent. The rest are limit orders that are meant to
// rest.
const (
	percentCancel     = 36
	percentAmend      = 7
	percentMarketable = 11 // takes the best price: market, IOC or a crossing limit order
	percentFOK        = 1
	percentSweep      = 1 // a large order that takes several levels
)

const (
	// liveOrdersMax bounds the resting orders of an instrument. Above it the generator
	// only cancels.
	liveOrdersMax = 5000
	// liveOrdersLow is the size of a thin book. Below it the generator submits resting
	// orders.
	liveOrdersLow = 60
	// sideLotsMax bounds the lots that Config.KeepsSides asks for. Fewer than one order in a thousand is larger.
	sideLotsMax = 100

	branching      = 0.6  // average number of events that an event triggers
	kernelSeconds  = 0.05 // time constant of this effect
	distanceAlpha  = 1.3  // exponent of the tail of the distances
	distanceMax    = 400  // ticks
	volumeTail     = 1.6  // exponent of the tail of the order sizes
	accountTail    = 1.15 // exponent of the accounts' activity
	sweepVolumes   = 12   // size of a sweep, in usual orders
	closeShare     = 0.5  // share of the orders that close a position, if possible
	meanReversion  = 0.02 // pull on the reference towards its initial price, per event of the instrument
	calmStep       = 0.15 // ticks by which the reference moves per event in calm periods
	restlessStep   = 0.9  // ticks, in restless periods
	regimeEvents   = 3000 // mean length of a period, in events of the instrument
	pullPerTick    = 0.08 // shift of the balance of sides for each tick between price and reference
	improveShare   = 0.2  // share of resting orders that are placed inside the spread
	priceBandShare = 0.85 // share of the range up to the daily limits that the reference uses
)

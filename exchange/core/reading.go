package core

import (
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/trigger"
	"github.com/countinghouse/countinghouse/record"
)

// stepItems is how many orders, positions, accounts or instruments a snapshot or a query visits before it lets requests
// run. That takes some tens of microseconds.
const stepItems = 256

// InSteps calls read, whose long queries then let requests run: they call aside between their steps, and for work that
// does not need the exchange. aside must call work, and may use the exchange until it returns.
//
// Orders, LiveOrders, CloseOuts and AccountIDs allow any request meanwhile. The other queries allow only Submit, Amend,
// Cancel and CancelAll. Orders and LiveOrders show one moment; in a list of accounts or instruments, each entry does.
func (e *Exchange) InSteps(aside func(work func()), read func()) {
	e.stepping = stepping{aside: aside}
	defer func() { e.stepping = stepping{} }()
	read()
}

// stepping is zero unless a step of InSteps is running.
type stepping struct {
	aside func(work func())
	items int // visited in this step
}

// visit counts items of a query, and ends the step if they are enough.
func (e *Exchange) visit(items int) {
	if e.stepping.aside != nil {
		e.stepping.items += items
		e.aside(e.stepping.items, func() {})
	}
}

// aside does work on a number of items that no request changes. If they are many, requests run meanwhile.
func (e *Exchange) aside(items int, work func()) {
	aside := e.stepping.aside
	if aside == nil || items < stepItems {
		work()
		return
	}
	e.stepping = stepping{}
	aside(work)
	e.stepping = stepping{aside: aside}
}

// roomFor returns an empty slice for n items. The runtime takes milliseconds to clear a large one.
func roomFor[T any](e *Exchange, n int) (room []T) {
	e.aside(n, func() { room = make([]T, 0, n) })
	return room
}

// reading copies live orders of a market as they were at one moment, in steps between which any request may run.
type reading struct {
	to     *Market
	counts [2]int // bids, asks
	sides  [2]*matching.Reading
	stops  *trigger.Reading // nil if there are none to copy
	steps  []func(items int) (more bool)
}

// read begins to copy the orders that match whose, given their numbers.
func read(m *market.Market, to *Market, bids, asks, stops int, whose func(*order.Order) bool) *reading {
	r := &reading{to: to, counts: [2]int{bids, asks}}
	to.Until, to.Names = map[uint64]uint32{}, map[uint64]string{}
	take := func(o *order.Order) bool {
		if !whose(o) {
			return false
		}
		r.keepTerms(m.Stated(o))
		return true
	}
	for i, side := range [...]record.Side{record.Buy, record.Sell} {
		r.sides[i] = m.Book.Read(side, r.counts[i], take)
		r.steps = append(r.steps, r.sides[i].Step)
	}
	if stops > 0 {
		r.stops = m.Stops.Read(whose)
		r.steps = append(r.steps, r.stops.Step)
	}
	return r
}

func anybodys(*order.Order) bool { return true }

// keepTerms copies what a market keeps beside a resting order.
func (r *reading) keepTerms(o order.Stop) {
	if o.TimeInForce == record.GTD {
		r.to.Until[o.ID] = o.ValidUntil
	}
	if o.Name != "" {
		r.to.Names[o.ID] = o.Name
	}
	if o.Display != 0 {
		if r.to.Icebergs == nil {
			r.to.Icebergs = map[uint64]order.Iceberg{}
		}
		r.to.Icebergs[o.ID] = o.Iceberg
	}
}

// step visits up to stepItems items of each part, and reports whether more steps are needed.
func (r *reading) step() bool {
	for len(r.steps) > 0 && !r.steps[0](stepItems) {
		r.steps = r.steps[1:]
	}
	return len(r.steps) > 0
}

// collect stores the copies after the last step. It does not use the exchange.
func (r *reading) collect(pause func()) {
	for i, side := range [...]*[]order.Order{&r.to.Bids, &r.to.Asks} {
		*side = make([]order.Order, 0, r.counts[i])
		for o := range r.sides[i].Orders() {
			if *side = append(*side, *o); len(*side)%stepItems == 0 {
				pause()
			}
		}
	}
	if r.stops != nil {
		r.to.Stops = r.stops.Orders()
	}
}

// copyOrders is a whole reading, for a query. Only the orders of the result are set.
func (e *Exchange) copyOrders(m *market.Market, bids, asks, stops int, whose func(*order.Order) bool) *Market {
	r := read(m, new(Market), bids, asks, stops, whose)
	for r.step() {
		e.visit(stepItems)
	}
	e.aside(bids+asks+stops, func() { r.collect(func() {}) })
	return r.to
}

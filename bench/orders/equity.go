package orders

import (
	"container/heap"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

// A scenario says how the mid price moves. Orders are placed around that price.
type scenario string

const (
	static     scenario = "a price that stays"
	wandering  scenario = "a price that wanders"
	flashCrash scenario = "a flash crash"
)

// The parameters of an equity's order flow.
const (
	equityIOC     = 0.15 // share of new orders that are immediate or cancel
	equityMeets   = 0.15 // share of IOC orders that are priced to hit resting orders
	equityAmended = 0.20 // share of resting orders that are amended once, half of them to another price
	// The mean lifetimes of resting orders, in messages. Half get the first, half the second.
	equitySoon, equityLate = 100.0, 10_000.0
	// The chance that an order is farther than d ticks from the middle is d to the power of -equityDepth.
	equityDepth    = 0.6
	equityFarthest = 1_000
	// The middle moves by a tick once in equityMoves new orders. A crash takes it down by equityCrash ticks within
	// a fiftieth of the flow, and up again in as many messages.
	equityMoves = 10_000
	equityCrash = 1_000
)

// equity generates the messages for one stock with many short-lived orders.
type equity struct {
	rng     *rand.Rand
	ex      *core.Exchange
	terms   order.Instrument
	kind    scenario
	middle  int64
	fallen  int64 // ticks that the crash has taken off middle
	planned plans
	drawn   int
	total   int
	// The number of orders sent, and the number filled completely.
	orders, filled int
}

// plan is a cancel or an amend that is sent as message number at.
type plan struct {
	at int
	r  request
}

type plans []plan

func (p plans) Len() int           { return len(p) }
func (p plans) Less(i, j int) bool { return p[i].at < p[j].at }
func (p plans) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }
func (p *plans) Push(x any)        { *p = append(*p, x.(plan)) }
func (p *plans) Pop() any {
	last := (*p)[len(*p)-1]
	*p = (*p)[:len(*p)-1]
	return last
}

// drawEquity draws warm + n messages for one instrument.
func drawEquity(kind scenario, warm, n int) (*flow, *equity, error) {
	terms, err := listed(1)
	if err != nil {
		return nil, nil, err
	}
	f := &flow{terms: terms, accounts: flowAccounts}
	e := &equity{
		rng: rand.New(rand.NewPCG(flowSeed, 2)), ex: core.New(gateway.New(&blindSink{}, gateway.Options{})),
		terms: terms[0], kind: kind, middle: (terms[0].LowerLimit + terms[0].UpperLimit) / 2, total: warm + n,
	}
	if err := f.prepare(e.ex); err != nil {
		return nil, nil, err
	}
	all := make([]request, 0, warm+n)
	for len(all) < warm+n {
		r := e.next()
		switch res := carryOut(e.ex, &r); {
		case res.Status != core.Refused:
			r.taken = true
			e.sent(&r, &res)
			all = append(all, r)
		case res.Reason == risk.SelfTrade: // another account sends the next one
		case res.Reason == risk.OrderDone && r.kind == orderflow.Cancel:
			e.filled++
		case res.Reason != risk.OrderDone:
			return nil, nil, fmt.Errorf("message %d was refused: %v", e.drawn, res.Reason)
		}
	}
	f.warm, f.measured = all[:warm], all[warm:]
	return f, e, nil
}

// sent counts a message, and plans what becomes of its order.
func (e *equity) sent(r *request, res *core.Result) {
	e.drawn++
	if r.kind != orderflow.Submit {
		return
	}
	e.orders++
	switch r.id = res.OrderID; res.Status {
	case core.Resting, core.PartlyFilled:
		e.plan(r)
	case core.Filled:
		e.filled++
	}
}

// next returns a planned cancel or amend if one is due, otherwise a new order.
func (e *equity) next() request {
	if len(e.planned) > 0 && e.planned[0].at <= e.drawn {
		return heap.Pop(&e.planned).(plan).r
	}
	e.move()
	o := core.NewOrder{
		Instrument: e.terms.Symbol, Account: 1 + e.rng.Uint64N(flowAccounts), ClientOrderID: uint64(e.drawn + 1), Side: record.Buy,
		Offset: record.Open, Kind: record.Limit, TimeInForce: record.GFD, Volume: 1 + e.rng.Int64N(10),
	}
	away := e.distance()
	if e.rng.Float64() < equityIOC {
		if o.TimeInForce, away = record.IOC, 0; e.rng.Float64() < equityMeets {
			away = -1
		}
	}
	if e.rng.IntN(2) == 0 {
		o.Side, away = record.Sell, -away
	}
	o.Price = e.withinLimits(e.middle - away)
	return request{order: o, kind: orderflow.Submit}
}

func (e *equity) withinLimits(price int64) int64 {
	return min(max(price, e.terms.LowerLimit), e.terms.UpperLimit)
}

func (e *equity) distance() int64 {
	return int64(min(math.Pow(1-e.rng.Float64(), -1/equityDepth), equityFarthest))
}

func (e *equity) move() {
	crash := e.total / 50
	at, fallen := e.drawn-e.total*3/4, int64(0)
	if e.kind == flashCrash && at >= 0 && at < 2*crash {
		fallen = int64(equityCrash * min(at, 2*crash-at) / crash)
	}
	switch {
	case e.kind == static:
	case fallen != e.fallen:
		e.middle, e.fallen = e.middle+e.fallen-fallen, fallen
	case e.rng.IntN(equityMoves) == 0:
		e.middle += 2*e.rng.Int64N(2) - 1
	}
}

// plan decides what becomes of an order that rests.
func (e *equity) plan(r *request) {
	life := equitySoon
	if e.rng.IntN(2) == 0 {
		life = equityLate
	}
	cancel := plan{at: e.drawn + 1 + int(e.rng.ExpFloat64()*life), r: *r}
	cancel.r.kind = orderflow.Cancel
	if e.rng.Float64() < equityAmended {
		amend := cancel
		amend.at, amend.r.kind = e.drawn+(cancel.at-e.drawn)/2, orderflow.Amend
		if e.rng.IntN(2) == 0 {
			amend.r.order.Price = e.withinLimits(r.order.Price + 2*e.rng.Int64N(2) - 1)
		} else {
			amend.r.order.Volume = max(1, r.order.Volume/2)
		}
		heap.Push(&e.planned, amend)
	}
	heap.Push(&e.planned, cancel)
}

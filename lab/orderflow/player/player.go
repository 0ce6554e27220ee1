// Package player sends a synthetic flow to an exchange. It tells the generator what happens to the orders, which it
// learns from the answers and the drop copy.
package player

import (
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/synthetic"
	"github.com/countinghouse/countinghouse/record"
)

// Entry receives the requests. It is a router.Router or a wrapper around one.
type Entry interface {
	Submit(*core.NewOrder) core.Result
	Cancel(*core.CancelOrder) core.Result
	Amend(*core.AmendOrder) core.Result
}

// Events delivers an exchange's trades and best prices, in order. After a request has returned, all events that it
// caused must be available.
type Events interface {
	// TryNext copies the next event into its argument. It returns false if there is none yet.
	TryNext(*gateway.Event) bool
}

// Request is a request and its answer.
type Request struct {
	Kind orderflow.Kind
	// Order is the new order. For a cancel or an amend it contains only the instrument,
	// the account, and the requested price and volume.
	Order core.NewOrder
	// OrderID is the ID of the accepted, cancelled or amended order; 0 if the order was
	// rejected.
	OrderID uint64
	Result  core.Result
}

// Player sends a generator's requests. It is for one goroutine.
type Player struct {
	start   int64 // beginning of the flow in Unix nanoseconds
	gen     *synthetic.Generator
	symbols []record.Symbol
	index   map[record.Symbol]int32
	drop    Events

	next    orderflow.Event
	more    bool
	orderOf map[uint64]uint64 // the exchange's order ID by the flow's, for live orders
	flowOf  map[uint64]uint64 // the flow's order ID by the exchange's
}

// dropRing has room for many times the events of the largest request.
const dropRing = 1 << 14

// New returns a player for the flow in config. The instruments in terms replace the config's. activity returns the
// relative share of events for the instrument with index i.
func New(config synthetic.Config, terms []order.Instrument, activity func(i int) float64) (*Player, error) {
	p := &Player{start: config.Start, index: map[record.Symbol]int32{}, orderOf: map[uint64]uint64{}, flowOf: map[uint64]uint64{}}
	config.Instruments = nil
	for i := range terms {
		t := &terms[i]
		p.index[t.Symbol] = int32(i)
		p.symbols = append(p.symbols, t.Symbol)
		config.Instruments = append(config.Instruments, synthetic.Instrument{
			Reference: (t.LowerLimit + t.UpperLimit) / 2, Lower: t.LowerLimit, Upper: t.UpperLimit,
			MaxOrderVolume: t.MaxOrderVolume, Activity: activity(i),
		})
	}
	var err error
	if p.gen, err = synthetic.New(config); err != nil {
		return nil, err
	}
	p.more, err = p.gen.Next(&p.next)
	return p, err
}

// Listen subscribes to the drop copy of the exchange that receives the requests. Call it
// before the first request.
func (p *Player) Listen(f *gateway.Fanout) {
	p.Follow(f.Subscribe(gateway.Executions|gateway.MarketData, dropRing))
}

// Follow is Listen for an exchange in another process.
func (p *Player) Follow(e Events) { p.drop = e }

// Due returns when the next request is due, relative to the beginning of the flow.
func (p *Player) Due() time.Duration { return time.Duration(p.next.Time - p.start) }

// Step sends the next request. Account IDs are the flow's account numbers. Step returns
// false if there are no more requests.
func (p *Player) Step(to Entry) (Request, bool, error) {
	if !p.more {
		return Request{}, false, nil
	}
	r, err := p.make(to)
	if err != nil {
		return Request{}, false, err
	}
	p.report(&r)
	if p.more, err = p.gen.Next(&p.next); err != nil {
		return Request{}, false, err
	}
	return r, true, nil
}

// make sends the request for the next event.
func (p *Player) make(to Entry) (Request, error) {
	ev := &p.next
	r := Request{Kind: ev.Kind, OrderID: p.orderOf[ev.Order], Order: core.NewOrder{
		Instrument: p.symbols[ev.Instrument], Account: ev.Account, ClientOrderID: ev.Order,
		Side: ev.Side, Offset: ev.Offset, Kind: ev.OrderKind, TimeInForce: ev.TimeInForce,
		Price: ev.Price, Volume: ev.Volume,
	}}
	o := &r.Order
	switch ev.Kind {
	case orderflow.Submit:
		r.Result = to.Submit(o)
		r.OrderID = r.Result.OrderID
	case orderflow.Cancel:
		r.Result = to.Cancel(&core.CancelOrder{Instrument: o.Instrument, Account: o.Account, OrderID: r.OrderID})
	case orderflow.Amend:
		r.Result = to.Amend(&core.AmendOrder{Instrument: o.Instrument, Account: o.Account, OrderID: r.OrderID, Price: o.Price, Open: o.Volume})
	default:
		return Request{}, fmt.Errorf("the generator drew %v", ev)
	}
	return r, nil
}

// report tells the generator what a request did to its order.
func (p *Player) report(r *Request) {
	flowID, res := r.Order.ClientOrderID, &r.Result
	switch res.Status {
	case core.Refused:
		// If the exchange does not know the order, it was lost in a takeover.
		if r.Kind == orderflow.Submit || res.Reason == risk.UnknownOrder || res.Reason == risk.OrderDone {
			p.gen.Gone(flowID)
			p.forget(flowID, r.OrderID)
		}
		p.drain()
		return
	case core.Resting, core.PartlyFilled:
		p.gen.Rests(flowID, res.Remaining+res.Filled)
	case core.Filled:
		p.gen.Rests(flowID, res.Filled)
	}
	if r.Kind == orderflow.Submit {
		p.orderOf[flowID], p.flowOf[r.OrderID] = r.OrderID, flowID
	}
	p.drain()
	if res.Status == core.Canceled {
		p.gen.Gone(flowID)
		p.forget(flowID, r.OrderID)
	}
}

// drain processes the drop copy: fills and best prices.
func (p *Player) drain() {
	var ev gateway.Event
	for p.drop.TryNext(&ev) {
		switch {
		case ev.Kind == gateway.TopEvent:
			p.gen.Top(p.index[ev.Top.Instrument], ev.Top.BidPrice, ev.Top.AskPrice)
		case ev.Kind == gateway.RecordEvent && ev.Record.Type == record.TypeTradeExecuted:
			t := ev.Record.TradeExecuted()
			p.filled(t.MakerOrderID, t.Volume)
			p.filled(t.TakerOrderID, t.Volume)
		}
	}
}

func (p *Player) filled(orderID uint64, lots int64) {
	flowID := p.flowOf[orderID]
	p.gen.Filled(flowID, lots)
	if !p.gen.Knows(flowID) {
		p.forget(flowID, orderID)
	}
}

func (p *Player) forget(flowID, orderID uint64) {
	delete(p.orderOf, flowID)
	delete(p.flowOf, orderID)
}

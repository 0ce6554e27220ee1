// Package market holds the state of one instrument: terms, book, stop orders and trading
// phase.
package market

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/request"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/trigger"
	"github.com/countinghouse/countinghouse/record"
)

// Market is one instrument: its terms, book, live orders and stream. It is not safe for concurrent use.
type Market struct {
	Terms      order.Instrument
	Index      int // in the order of listing
	Book       *matching.Book
	Stops      trigger.List                      // stop orders, and orders carried over a settlement
	Until      map[uint64]uint32                 // the last days of GTD orders in the book, by order id
	Names      map[uint64]string                 // of orders in the book, by order id; see order.Stop
	reducers   map[account.Holder][]*order.Order // the reduce-only orders in the book; see reduce.go
	Stream     gateway.Stream
	Seen       Seen
	Phase      calendar.Phase
	Halted     bool             // also when it has expired
	Expired    bool             // it had its final settlement, and the next settlement delists it
	Settled    bool             // it had a settlement
	Settlement int64            // ticks, last settlement price; 0 before the first
	Final      order.FinalPrice // of an instrument that has expired
	DaySeq     uint64           // of the last settlement, or else the listing; 0 after a checkpoint that lacks it
	Changes    uint64           // transactions of this process that may have changed the book

	Traffic order.Traffic
}

// Seen is the version of the instrument list in which a query first saw the market's stream at Seq.
type Seen struct{ Seq, Version uint64 }

// New returns an empty market whose stream continues after seq.
func New(terms *order.Instrument, seq uint64, books *matching.Arena) *Market {
	return &Market{
		Terms: *terms, Book: books.NewBook(), Until: make(map[uint64]uint32), Names: make(map[uint64]string),
		Stream: gateway.Stream{Symbol: terms.Symbol, Seq: seq}, DaySeq: seq + 1,
	}
}

// State returns the content of the market's record.TradingState.
func (m *Market) State() gateway.TradingState {
	return gateway.TradingState{Halted: m.Halted, Stated: m.Terms.Stated, Phase: m.Phase}
}

// Traded reports whether the market has a last price: of a trade, or of a settlement.
func (m *Market) Traded() bool { return m.Settled || m.Traffic.Volume > 0 }

// Closed returns why the market rejects orders with this time in force, or risk.OK. Amends and stop orders
// follow the rule for resting orders. Once a phase has ended, no order is accepted until the next begins.
func (m *Market) Closed(now int64, tif record.TimeInForce) risk.Reason {
	switch {
	case m.Expired:
		return risk.Expired
	case m.Halted:
		return risk.TradingHalted
	case m.Phase.Ends != 0 && now >= m.Phase.Ends:
		return risk.WrongPhase
	case m.Phase.Now == record.Continuous, m.Phase.Now == record.Auction && tif.Rests():
		return risk.OK
	}
	return risk.WrongPhase
}

// Accepts returns a *risk.Error if the market cannot switch to the new terms. paused means
// that the book will be emptied first.
func (m *Market) Accepts(terms *order.Instrument, paused bool) error {
	refused := func(format string, args ...any) error {
		return &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf("instrument %s: %s", terms.Name(), fmt.Sprintf(format, args...))}
	}
	live := m.Book.Len()
	switch err := m.Terms.Keeps(terms); {
	case m.Expired:
		return &risk.Error{Reason: risk.Expired, Detail: terms.Name()}
	case err != nil:
		return &risk.Error{Reason: risk.BadTerms, Detail: err.Error()}
	case paused:
	case live > 0 && !m.Terms.SameCharges(terms):
		return refused("margins and fees cannot change while its %d orders are live, which froze money for them; settle or cancel first", live)
	case m.Phase.Now.Collects() && live > 0 && (terms.LowerLimit != m.Terms.LowerLimit || terms.UpperLimit != m.Terms.UpperLimit):
		return refused("price limits cannot change in an auction, whose %d orders froze money for them; wait for its end", live)
	case !m.Book.Within(terms.LowerLimit, terms.UpperLimit):
		return refused("the best bid or ask is beyond the changed price limits; cancel first")
	}
	return nil
}

// Find returns a live order as Stated does; ok is false if there is none with that id.
func (m *Market) Find(id uint64) (o order.Stop, ok bool) {
	if id == 0 {
		return o, false
	}
	if s := m.Stops.Get(id); s != nil {
		return *s, true
	}
	if live := m.Book.Find(id); live != nil {
		return m.Stated(live), true
	}
	return o, false
}

// Stated returns a copy of a resting order, together with its last day, name and iceberg state.
func (m *Market) Stated(o *order.Order) order.Stop {
	return order.Stop{Order: *o, ValidUntil: m.Until[o.ID], Name: m.Names[o.ID], Iceberg: m.Book.Iceberg(o)}
}

// Rename gives a live order the client order id and name of the request that changes it.
func (m *Market) Rename(o *order.Order, id uint64, name string) {
	if s := m.Stops.Get(o.ID); s != nil {
		o.ClientOrderID, s.Name = id, name
		return
	}
	m.Book.Touch(o)
	o.ClientOrderID = id
	if delete(m.Names, o.ID); name != "" {
		m.Names[o.ID] = name
	}
}

// Keep stores the last day, name and iceberg state from s for an order that is about to enter the book.
func (m *Market) Keep(o *order.Order, s *order.Stop) {
	if s.Name != "" {
		m.Names[o.ID] = s.Name
	}
	if o.TimeInForce == record.GTD {
		m.Until[o.ID] = s.ValidUntil
	}
	m.Book.SetIceberg(o, s.Iceberg)
}

// Carry queues an order that has left the book, to re-enter with the triggered orders.
func (m *Market) Carry(o *order.Order) {
	s := m.Stated(o)
	s.Elected = true
	m.Stops.Add(&s)
}

// Release gives an order that is done back to the arena.
func (m *Market) Release(o *order.Order) {
	if o.TimeInForce == record.GTD {
		delete(m.Until, o.ID)
	}
	if len(m.Names) > 0 {
		delete(m.Names, o.ID)
	}
	m.Book.Release(o)
}

// Outlives reports whether an order survives the settlement of day. A GTD order does if until is after the cutoff, passed.
func (m *Market) Outlives(tif record.TimeInForce, until, day, passed uint32) bool {
	return !m.Terms.ExpiresBy(day) && (tif == record.GTC || tif == record.GTD && until > passed)
}

// AllOutlive reports whether the book has no day orders.
func (m *Market) AllOutlive() bool {
	all := true
	for _, side := range []record.Side{record.Buy, record.Sell} {
		m.Book.Each(side, func(o *order.Order) bool {
			all = all && o.TimeInForce != record.GFD
			return all
		})
	}
	return all
}

// EndWith returns the live orders that the settlement of day cancels, and the resting orders that it carries over.
func (m *Market) EndWith(day, passed uint32) []*order.Order {
	orders := m.Book.All()
	for _, s := range m.Stops.All() {
		if !m.Outlives(s.TimeInForce, s.ValidUntil, day, passed) {
			orders = append(orders, &s.Order)
		}
	}
	return orders
}

// Closers returns the resting orders of d's account that close the same lots as d, newest first. resting is the number
// of that account's orders in the book.
func (m *Market) Closers(d *order.Order, resting int) []*order.Order {
	if d.Offset.Opens() || m.Terms.Paired() {
		return nil
	}
	own := slices.DeleteFunc(m.Own(d.AccountIndex, resting), func(o *order.Order) bool {
		return o.Side != d.Side || o.Offset.Opens() || o.Offset.Reduces() || o.Offset != d.Offset && d.Offset != record.CloseAny
	})
	slices.SortFunc(own, func(a, b *order.Order) int { return cmp.Compare(b.ID, a.ID) })
	return own
}

// RecordsMax returns the maximum number of records for cancelling the orders in own and then matching o. Once they are
// gone, o can reach the orders behind them. Each reducer of its account may be cut.
func (m *Market) RecordsMax(o *order.Order, own []*order.Order) int {
	reach := *o
	for _, gone := range own {
		if gone.Side != o.Side { // counting orders on o's own side could make a FOK order look unfillable
			reach.Remaining += gone.Remaining
		}
	}
	return len(own) + m.Reducers(o) + request.RecordsMax(m.Book.FillsExact(&reach))
}

// Own returns an account's resting orders, given their number.
func (m *Market) Own(account uint32, resting int) []*order.Order {
	return m.Book.Of(resting, func(o *order.Order) bool { return o.AccountIndex == account })
}

// Announce counts a change of the book and publishes the best prices to market data subscribers.
func (m *Market) Announce(f *gateway.Fanout) {
	if m.Changes++; f.Subscribed() { // inlined, which spares most requests the call
		m.publishTop(f)
	}
}

func (m *Market) publishTop(f *gateway.Fanout) {
	if !f.Wanted(gateway.MarketData) {
		return
	}
	t := gateway.Top{Instrument: m.Terms.Symbol, Seq: m.Stream.Seq, Change: m.Changes}
	t.BidPrice, t.BidVolume, _ = m.Book.Best(record.Buy)
	t.AskPrice, t.AskVolume, _ = m.Book.Best(record.Sell)
	f.Top(&t)
}

// Elect marks the stop orders whose trigger prices the fills have reached.
func (m *Market) Elect(fills []matching.Fill) {
	for i := range fills {
		m.Stops.Elect(fills[i].Price)
	}
}

// NextDay returns the market's settlement of day. The new limits apply on the day next, and are clamped to ±priceMax.
func (m *Market) NextDay(day uint32, k Mark, next uint32, priceMax int64) gateway.Settlement {
	s := gateway.Settlement{Day: day, Price: k.Price, Previous: m.Settlement, Final: k.Final, Lower: m.Terms.LowerLimit, Upper: m.Terms.UpperLimit}
	if k.Final == (order.FinalPrice{}) {
		s.Lower, s.Upper = m.Terms.LimitsOn(next, k.Price)
		s.Lower, s.Upper = max(s.Lower, -priceMax), min(s.Upper, priceMax)
	}
	return s
}

// Settle applies a settlement: it sets the next day's limits and resets the day's counters. A final one ends trading.
func (m *Market) Settle(s *gateway.Settlement) {
	m.Terms.LowerLimit, m.Terms.UpperLimit = s.Lower, s.Upper
	if s.Final != (order.FinalPrice{}) {
		m.Halted, m.Expired, m.Traffic.OpenInterest = true, true, 0
	}
	for _, o := range m.Stops.All() {
		if o.Offset == record.CloseToday { // its lots are history from now on
			m.Stops.Get(o.ID).Offset = record.Close // see trigger.Reading
		}
	}
	m.DaySeq = m.Stream.Seq
	m.Settled, m.Settlement, m.Final, m.Traffic.Volume, m.Traffic.Turnover = true, s.Price, s.Final, 0, 0
}

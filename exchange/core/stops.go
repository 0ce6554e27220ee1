package core

import (
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/trigger"
	"github.com/countinghouse/countinghouse/record"
)

// wait accepts a stop order. Funds, closable lots and position limits are checked only when it triggers. So a position
// can have both a stop-loss and a take-profit order, and neither freezes anything.
func (e *Exchange) wait(now int64, m *market.Market, n *NewOrder, d *order.Order) Result {
	s := &order.Stop{Order: *d, Trigger: n.Trigger, TriggerPrice: n.TriggerPrice, CancelOwn: n.CancelOwn, ValidUntil: n.ValidUntil, Name: n.Name, Iceberg: order.Iceberg{Display: n.Display}}
	if reason := e.admitStop(now, m, s, n.PriceFault); reason != risk.OK {
		res := e.Refuse(now, n, reason)
		e.explain(&res, m, d, nil, 0)
		return res
	}
	e.lastOrderID = max(e.lastOrderID+1, e.firstID)
	e.orders++
	s.ID = e.lastOrderID
	m.Stops.Add(s)
	e.gw.Extended(&m.Stream, now, record.TypeOrderInsert, s)
	res := Result{OrderID: s.ID, ClientOrderID: s.ClientOrderID, Status: Waiting, Remaining: s.Remaining}
	res.Seq, res.GlobalSeq = m.Stream.Seq, e.gw.End()
	terms := e.answers.Recent().TermsOf(&n.Instrument, d, s.Trigger, s.TriggerPrice, s.ValidUntil, s.Display)
	e.remember(record.TypeOrderInsert, m, s.AccountIndex, s.ClientOrderID, terms, &res)
	return res
}

func (e *Exchange) admitStop(now int64, m *market.Market, s *order.Stop, fault risk.Reason) risk.Reason {
	if s.Trigger > record.Fall {
		return risk.Malformed
	}
	if r := m.Closed(now, record.GFD); r != risk.OK {
		return r
	}
	if r := risk.Priced(&m.Terms, s.Volume, s.Price, fault); r != risk.OK {
		return r
	}
	if r, _, _ := e.overLimit(m, &s.Order, nil); r != risk.OK {
		return r
	}
	switch {
	case s.TriggerPrice < m.Terms.LowerLimit || s.TriggerPrice > m.Terms.UpperLimit:
		return risk.OutsideLimits
	case e.reached(m, s):
		return risk.WouldTrigger
	case m.Stops.Len() >= min(e.liveOrdersMax, trigger.OrdersMax) || m.Stops.Count(s.AccountIndex) >= trigger.AccountOrdersMax && !s.Forced:
		return risk.BookFull
	case e.lacksRoomForEnd() && !s.Forced:
		return risk.BookFull
	case !e.gw.Begin(2, gateway.Orders):
		return risk.BacklogFull
	}
	return risk.OK
}

// reached reports whether the last price triggers s. It is false before the first trade.
func (e *Exchange) reached(m *market.Market, s *order.Stop) bool {
	return m.Traded() && s.ReachedBy(e.marks[m.Index])
}

// trigger activates the stop orders whose trigger prices the last transaction reached.
func (e *Exchange) trigger(now int64, m *market.Market) {
	m.Elect(e.fills)
	e.activateElected(now, m)
}

// activateElected activates the elected stop orders one by one, each in its own transaction. Their trades can elect
// more. The loop ends because each order is activated only once. If the outbox is full, the orders wait for
// ActivateElected, or for the instrument's next order or Resume.
func (e *Exchange) activateElected(now int64, m *market.Market) {
	e.sweep(now)
	for s := m.Stops.Elected(); s != nil && !e.sweeping && m.Closed(now, order.ActiveForce(s.Kind, s.TimeInForce, s.Trigger)) == risk.OK && e.activate(now, m, s); s = m.Stops.Elected() {
	}
}

// ActivateElected finishes work that a full outbox or a failover interrupted. It uncrosses the rest of an auction,
// cancels the orders of stopped participants, and writes a settlement's outstanding AccountUpdates. Then it activates
// elected stop orders, and the orders that were carried over a settlement.
func (e *Exchange) ActivateElected(now int64) {
	if !e.finish(now) {
		return
	}
	e.sweep(now)
	e.stateSettled(now)
	for _, m := range e.markets {
		e.activateElected(now, m)
	}
}

// Unfinished reports whether ActivateElected may have work to do.
func (e *Exchange) Unfinished() bool {
	return e.sweeping || e.matched != nil || len(e.lateUpdates) > 0 || e.stops.Elected > 0
}

// awaitedRecordsMax limits how much outbox space, in records, a triggered order may wait for. An order that needs more
// is cancelled instead: it might never fit, and would block the orders behind it.
const awaitedRecordsMax = 4096

// activate matches a triggered order, or cancels it if the exchange would reject it as a new order. It returns false if
// the outbox has no room.
func (e *Exchange) activate(now int64, m *market.Market, s *order.Stop) bool {
	defer e.gw.Sign(e.gw.Sign(nil))
	if !e.fit(now, m, s) {
		return false
	}
	d := *s
	d.Order = s.Active()
	if !d.Kind.Priced() {
		d.Price = m.Terms.Protection(d.Side)
	}
	if d.Offset == record.Net && e.mustClose(m, d.Order) {
		d.Offset = m.Terms.Closes(record.CloseAny)
	}
	own, reason := e.admit(now, m, &d.Order, &NewOrder{CancelOwn: s.CancelOwn}, gateway.Urgent)
	if reason == risk.BacklogFull && m.RecordsMax(&d.Order, own) <= awaitedRecordsMax {
		return false // there will be room again
	}
	if reason != risk.OK {
		_, ok := e.cancelAll(now, m, []*order.Order{&s.Order}, risk.Because(risk.CancelReason(reason)))
		return ok
	}
	for _, o := range own {
		e.cancel(now, m, o, record.CancelOwn)
	}
	m.Stops.Remove(s.ID)
	o := m.Book.Acquire()
	*o = d.Order
	m.Keep(o, s)
	e.ledger.Freeze(m.Index, o)
	e.gw.Extended(&m.Stream, now, record.TypeOrderTriggered, &d)
	e.run(now, m, o, new(Result))
	m.Elect(e.fills)
	return true
}

// fitting returns the volume that a triggered order should have, or 0 or less if nothing is left to close.
func (e *Exchange) fitting(m *market.Market, s *order.Stop) int64 {
	switch {
	case s.Offset == record.ClosePosition:
		return e.ledger.Peek(m.Index, s.AccountIndex).Net(s.Side)
	case !s.CancelOwn || s.Offset.Opens() || s.Offset.Reduces() || m.Terms.Paired():
		return s.Remaining
	}
	_, free := e.ledger.ToClose(m.Index, &s.Order, s.Remaining)
	return min(s.Remaining, free+order.Open(m.Closers(&s.Order, e.ledger.Resting(m.Index, s.AccountIndex))))
}

// fit amends a closing stop order to the lots that are left to close. It returns false if the outbox has no room.
func (e *Exchange) fit(now int64, m *market.Market, s *order.Stop) bool {
	most := e.fitting(m, s)
	if most <= 0 || most == s.Remaining {
		return true
	}
	if !e.gw.Begin(1, gateway.Urgent) {
		return false
	}
	d := s.Order
	d.Remaining, d.Volume = most, most
	e.amendStop(now, m, &s.Order, &d)
	return true
}

// amendStop changes the price and volume of a stop order.
func (e *Exchange) amendStop(now int64, m *market.Market, o, d *order.Order) Result {
	price, remaining := o.Price, o.Remaining
	o.Become(d)
	e.gw.Amended(&m.Stream, now, o, price, remaining, true)
	res := Result{OrderID: o.ID, ClientOrderID: o.ClientOrderID, Status: Waiting, Remaining: o.Remaining}
	res.Seq, res.GlobalSeq = m.Stream.Seq, e.gw.End()
	return res
}

package core

import (
	"slices"

	"github.com/countinghouse/countinghouse/exchange/frozen"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Cancel takes an order off the book. It works while trading is halted, and while the outbox
// is full: all other requests leave room for the end of each order.
func (e *Exchange) Cancel(now int64, asked *CancelOrder) (res Result) {
	if asked.ClientOrderID != 0 && e.changedBefore(now, asked, record.TypeOrderCancel, &res) {
		return res
	}
	if !e.finishIn(now, asked.Instrument) {
		if _, o, reason := e.find(asked); reason == risk.OK {
			e.cancelAfterAuction(e.askedBy(), o)
		}
		return e.RefuseChange(now, asked.Instrument, asked.Account, asked.OrderID, risk.BacklogFull)
	}
	m, o, reason := e.find(asked)
	if reason != risk.OK {
		return e.refuseChange(now, asked, o, reason)
	}
	e.cancelAsked(now, m, o, asked, &res)
	return res
}

// CancelAll cancels all live orders of an account in an instrument, and returns how many. If
// the outbox has no room for all, the reason is BacklogFull, and the call can be repeated.
func (e *Exchange) CancelAll(now int64, account uint64, instrument record.Symbol) (canceled int, reason risk.Reason) {
	m := e.bySymbol.Get(&instrument)
	if m == nil {
		return 0, risk.UnknownInstrument
	}
	i, ok := e.ledger.Find(account)
	if !ok {
		return 0, risk.UnknownAccount
	}
	if canceled, ok = e.cancelAccount(now, m, i, e.askedBy()); !ok {
		return canceled, risk.BacklogFull
	}
	return canceled, risk.OK
}

// cancelAccount is cancelAll for the live orders of account i.
func (e *Exchange) cancelAccount(now int64, m *market.Market, i uint32, why record.CancelReason) (canceled int, ok bool) {
	isFinished := e.finishIn(now, m.Terms.Symbol)
	own := m.Own(i, e.ledger.Resting(m.Index, i))
	for _, s := range m.Stops.Of(i) {
		own = append(own, &s.Order)
	}
	if why != record.CancelByOperator {
		own = slices.DeleteFunc(own, isForced)
	}
	if !isFinished {
		e.cancelAfterAuction(why, own...)
		return 0, false
	}
	return e.cancelAll(now, m, own, risk.Because(why))
}

// cancelAsked cancels a live order at its owner's request.
func (e *Exchange) cancelAsked(now int64, m *market.Market, o *order.Order, asked *change, res *Result) {
	if !e.gw.Begin(1+min(len(asked.Name), 1), gateway.Ends) {
		*res = e.refuseChange(now, asked, o, risk.BacklogFull)
		return
	}
	e.rename(now, m, o, asked)
	account := o.AccountIndex
	res.OrderID, res.ClientOrderID, res.Status, res.Remaining = o.ID, o.ClientOrderID, Canceled, o.Remaining
	e.cancel(now, m, o, e.askedBy())
	res.Seq, res.GlobalSeq = m.Stream.Seq, e.gw.End()
	e.remember(record.TypeOrderCancel, m, account, asked.ClientOrderID, 0, res)
	m.Announce(e.gw.Fanout())
}

// find returns the live order that a cancel or amend names.
func (e *Exchange) find(c *change) (*market.Market, *order.Order, risk.Reason) {
	m := e.bySymbol.Get(&c.Instrument)
	if m == nil {
		return nil, nil, risk.UnknownInstrument
	}
	large := e.outgrowsCache()
	if large {
		if i, ok := e.ledger.Find(c.Account); ok {
			e.ledger.Prefetch(m.Index, i)
		}
	}
	o := m.Book.Find(c.OrderID)
	if large && o != nil {
		m.Book.PrefetchQueue(o)
	}
	if s := m.Stops.Get(c.OrderID); s != nil {
		o = &s.Order
	}
	if o == nil || o.Account != c.Account { // an order of the account proves that it is open
		if _, ok := e.ledger.Find(c.Account); !ok {
			return nil, nil, risk.UnknownAccount
		}
	}
	switch {
	case c.OrderID == 0 || c.OrderID > e.lastOrderID:
		return nil, nil, risk.UnknownOrder
	case o == nil:
		return nil, nil, risk.OrderDone
	case o.Account != c.Account:
		return nil, nil, risk.NotYourOrder
	case o.Forced && !e.ByOperator():
		return nil, o, risk.ForcedClose
	case c.ClientOrderID != 0 && c.ClientOrderID == o.ClientOrderID:
		return nil, nil, risk.DuplicateID
	}
	return m, o, risk.OK
}

// cancel records and applies the cancel of a resting order or a stop order.
func (e *Exchange) cancel(now int64, m *market.Market, o *order.Order, why record.CancelReason) {
	e.gw.Canceled(&m.Stream, now, o, why)
	if m.Stops.Get(o.ID) != nil {
		m.Stops.Remove(o.ID)
		return
	}
	m.Book.Touch(o)
	e.ledger.Release(m.Index, o, o.Remaining)
	m.Book.Remove(o)
	if why == record.CancelCarried {
		m.Carry(o)
	}
	e.forget(m, o)
}

// change identifies a cancel or an amend, and the order it is for.
type change = CancelOrder

// rename gives an order the client order id of the request that changes it, and records that.
func (e *Exchange) rename(now int64, m *market.Market, o *order.Order, c *change) {
	if c.ClientOrderID != 0 {
		m.Rename(o, c.ClientOrderID, c.Name)
		e.gw.Named(&m.Stream, now, o, c.Name)
	}
}

// RefuseChange is Refuse for a cancel or an amend.
func (e *Exchange) RefuseChange(now int64, instrument record.Symbol, account, id uint64, why risk.Reason) Result {
	c := &change{Instrument: instrument, Account: account, OrderID: id}
	_, o, _ := e.find(c)
	return e.refuseChange(now, c, o, why)
}

// refuseChange rejects a cancel or amend and reports that to the drop copy. o is the order, or nil if it is unknown or
// belongs to another account.
func (e *Exchange) refuseChange(now int64, c *change, o *order.Order, why risk.Reason) Result {
	res := Result{OrderID: c.OrderID, Reason: why}
	if o != nil {
		res.ClientOrderID = o.ClientOrderID
	}
	if f := e.gw.Fanout(); f.Wanted(gateway.Executions) {
		f.Reject(&gateway.Rejected{
			Instrument: c.Instrument, Account: c.Account, ClientOrderID: res.ClientOrderID, OrderID: c.OrderID,
			Reason: uint8(why), Time: now,
		})
	}
	return res
}

// Amend changes a resting order; see AmendOrder.
func (e *Exchange) Amend(now int64, a *AmendOrder) (res Result) {
	e.sweep(now)
	asked := &change{Instrument: a.Instrument, Account: a.Account, OrderID: a.OrderID, ClientOrderID: a.ClientOrderID, Name: a.Name}
	if asked.ClientOrderID != 0 && e.changedBefore(now, asked, record.TypeOrderAmend, &res) {
		return res
	}
	if !e.finish(now) {
		return e.RefuseChange(now, a.Instrument, a.Account, a.OrderID, risk.BacklogFull)
	}
	m, o, reason := e.find(asked)
	if a.ClientOrderID != 0 && e.amendTooOld(a, o) {
		return Result{OrderID: a.OrderID, Reason: risk.TooOld}
	}
	if reason != risk.OK {
		return e.refuseChange(now, asked, nil, reason)
	}
	if e.isClockInDoubt() {
		return e.refuseChange(now, asked, o, risk.ClockInDoubt)
	}
	draft := *o
	if a.Price != 0 || a.ToZero {
		draft.Price = a.Price
	}
	traded := o.Volume - o.Remaining
	switch {
	case a.Open != 0:
		draft.Remaining = a.Open
	case a.Volume > max(o.Volume, m.Terms.MaxOrderVolume):
		return e.refuseChange(now, asked, o, risk.BadVolume)
	case a.Volume > 0 && a.Volume <= traded && risk.Priced(&m.Terms, 1, draft.Price, a.PriceFault) == risk.OK:
		e.cancelAsked(now, m, o, asked, &res)
		return res
	case a.Volume != 0:
		draft.Remaining = a.Volume - traded
	}
	draft.Volume = traded + draft.Remaining
	overtaken, reason := e.admitAmend(now, m, o, &draft, a.PriceFault)
	if reason != risk.OK {
		res = e.refuseChange(now, asked, o, reason)
		e.explain(&res, m, &draft, o, draft.Remaining-o.Remaining)
		return res
	}
	for _, closer := range overtaken {
		e.cancel(now, m, closer, record.CancelOwn)
	}
	e.rename(now, m, o, asked)
	switch {
	case m.Stops.Get(o.ID) != nil:
		res = e.amendStop(now, m, o, &draft)
	case o.KeepsPlace(&draft):
		res = e.shrink(now, m, o, draft.Remaining)
	default:
		e.requeue(now, m, o, &draft, &res)
	}
	e.remember(record.TypeOrderAmend, m, draft.AccountIndex, asked.ClientOrderID, 0, &res)
	if res.Filled > 0 && m.Stops.Len() > 0 {
		e.trigger(now, m)
	}
	return res
}

// admitAmend checks a change from o to d, calculates what d freezes, and begins the
// transaction. It returns the account's own orders that are to be cancelled first.
func (e *Exchange) admitAmend(now int64, m *market.Market, o, d *order.Order, fault risk.Reason) (own []*order.Order, reason risk.Reason) {
	if r := m.Closed(now, record.GFD); r != risk.OK {
		return nil, r
	}
	stop, price := m.Stops.Get(o.ID) != nil, d.Price
	if stop && !o.Kind.Priced() {
		if price != o.Price || o.Offset == record.ClosePosition {
			return nil, risk.Malformed
		}
		price = m.Terms.Protection(o.Side) // its stored price may be from an earlier day
	}
	if r := risk.Priced(&m.Terms, d.Remaining, price, fault); r != risk.OK {
		return nil, r
	}
	if stop || o.KeepsPlace(d) {
		if !o.KeepsPlace(d) { // reject now what would be cancelled when it triggers
			if r, _, _ := e.overLimit(m, d, o); r != risk.OK {
				return nil, r
			}
		}
		if !e.gw.Begin(2, gateway.Urgent) {
			return nil, risk.BacklogFull
		}
		return nil, risk.OK
	}
	p := e.ledger.Peek(m.Index, d.AccountIndex)
	if r := m.CheckLots(e.ledger, p, d, d.Remaining-o.Remaining); r != risk.OK {
		return nil, r
	}
	if d.Offset.Reduces() && m.Covered(p, d, nil) < d.Remaining {
		return nil, risk.ReduceOnly
	}
	if _, r := m.CheckMakers(p, d, false); r != risk.OK {
		return nil, r
	}
	frozen.Price(d, m.Book, &m.Terms)
	if r, _, _ := e.overLimit(m, d, o); r != risk.OK {
		return nil, r
	}
	if r := m.CheckFunds(e.ledger, e.marks, d, o); r != risk.OK {
		return nil, r
	}
	if d.Offset == record.Net {
		own = m.Overtaken(p, d)
	}
	return own, e.begin(m, d, own, m.Book.FillsMax(d), gateway.Orders)
}

// shrink lowers a resting order's volume. The order keeps its place in the queue.
func (e *Exchange) shrink(now int64, m *market.Market, o *order.Order, remaining int64) Result {
	e.lower(now, m, o, remaining)
	res := Result{OrderID: o.ID, ClientOrderID: o.ClientOrderID, Status: Resting, Remaining: remaining}
	res.Seq, res.GlobalSeq = m.Stream.Seq, e.gw.End()
	m.Announce(e.gw.Fanout())
	return res
}

// lower is shrink within a transaction that goes on.
func (e *Exchange) lower(now int64, m *market.Market, o *order.Order, remaining int64) {
	old := o.Remaining
	m.Book.Touch(o)
	e.ledger.Release(m.Index, o, old-remaining)
	m.Book.Amend(o, o.Price, remaining)
	e.gw.Amended(&m.Stream, now, o, o.Price, old, true)
}

// requeue takes o off the book, gives it the values of d, and matches it like a new
// order.
func (e *Exchange) requeue(now int64, m *market.Market, o, d *order.Order, res *Result) {
	oldPrice, oldRemaining := o.Price, o.Remaining
	e.lift(m, o)
	o.Become(d)
	e.ledger.Freeze(m.Index, o)
	e.gw.Amended(&m.Stream, now, o, oldPrice, oldRemaining, false)
	e.run(now, m, o, res)
}

// lift takes a resting order off the book and releases what it froze, but keeps the
// order itself.
func (e *Exchange) lift(m *market.Market, o *order.Order) {
	m.Book.Touch(o)
	e.ledger.Release(m.Index, o, o.Remaining)
	m.Book.Remove(o)
	e.unlist(m, o)
}

package core

import (
	"github.com/countinghouse/countinghouse/exchange/frozen"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/request"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Submit checks an order, matches it, and rests or cancels the remainder.
func (e *Exchange) Submit(now int64, n *NewOrder) (res Result) {
	e.sweep(now)
	if n.Resend && e.tooOld(n) { // the drop copy gets no rejection, because the order may stand
		return Result{ClientOrderID: n.ClientOrderID, Reason: risk.TooOld}
	}
	var draft order.Order
	var own []*order.Order
	m, reason := e.draft(n, &draft)
	if reason == risk.OK {
		if first := e.answers.Find(draft.AccountIndex, n.Account, n.ClientOrderID); first != nil {
			return e.again(now, m, n, &draft, first)
		}
		if e.isClockInDoubt() {
			return e.Refuse(now, n, risk.ClockInDoubt)
		}
		if n.ValidUntil != 0 && n.ValidUntil <= e.passed(m, e.day) {
			return e.Refuse(now, n, risk.BadDay)
		}
		// A stop order decides when it triggers, unless its account may place only closing orders.
		if draft.Offset == record.Net && (n.Trigger == 0 || e.participants.Refuses(draft.AccountIndex, record.Net)) && e.mustClose(m, draft) {
			draft.Offset = m.Terms.Closes(record.CloseAny)
		}
		if e.ByOperator() {
			e.force(n, &draft)
		}
		if e.participants.Refuses(draft.AccountIndex, draft.Offset) && !draft.Forced {
			return e.Refuse(now, n, e.restriction(draft.AccountIndex, draft.Offset))
		}
		if n.Trigger != 0 {
			return e.wait(now, m, n, &draft)
		}
		own, reason = e.admit(now, m, &draft, n, gateway.Orders)
	}
	if reason == risk.UnknownInstrument && n.Resend {
		if first := e.answeredFormerly(n); first != nil {
			return request.Repeat(first)
		}
	}
	if reason != risk.OK {
		res = e.Refuse(now, n, reason)
		e.explain(&res, m, &draft, nil, draft.Volume)
		return res
	}
	for _, o := range own {
		e.cancel(now, m, o, record.CancelOwn)
	}
	o := m.Book.Acquire()
	*o = draft
	e.lastOrderID = max(e.lastOrderID+1, e.firstID)
	e.orders++
	o.ID = e.lastOrderID
	e.ledger.Freeze(m.Index, o)
	if n.ValidUntil == 0 && n.Display == 0 && n.Name == "" && !o.Forced {
		e.gw.Inserted(&m.Stream, now, o)
	} else {
		stated := order.Stop{Order: *o, ValidUntil: n.ValidUntil, Name: n.Name, Iceberg: order.Iceberg{Display: n.Display}}
		m.Keep(o, &stated)
		e.gw.Extended(&m.Stream, now, record.TypeOrderInsert, &stated)
	}
	e.run(now, m, o, &res)
	if n.ClientOrderID != 0 {
		e.remember(record.TypeOrderInsert, m, draft.AccountIndex, n.ClientOrderID, e.answers.Recent().TermsOf(&n.Instrument, &draft, 0, 0, n.ValidUntil, n.Display), &res)
	}
	if m.Stops.Len() > 0 {
		e.trigger(now, m)
	}
	return res
}

// draft fills d from the request, if its form is valid and instrument and account are
// known.
func (e *Exchange) draft(n *NewOrder, d *order.Order) (*market.Market, risk.Reason) {
	m, terms := e.bySymbol.Get(&n.Instrument), (*order.Instrument)(nil)
	if m != nil {
		terms = &m.Terms
	}
	if !n.Order(terms, d) {
		return nil, risk.Malformed
	}
	if m == nil {
		return nil, risk.UnknownInstrument
	}
	i, ok := e.ledger.Find(n.Account)
	if !ok {
		return nil, risk.UnknownAccount
	}
	d.AccountIndex = i
	if e.outgrowsCache() {
		e.ledger.Prefetch(m.Index, i)
		m.Book.PrefetchPlace(d)
	}
	return m, risk.OK
}

// outgrowsCache reports whether there are too many positions for a CPU core's cache; 4,096 take 0.7 MB. A request then
// spends most of its time waiting for memory, and prefetching lets those waits overlap.
func (e *Exchange) outgrowsCache() bool { return len(e.markets)*e.ledger.Len() > 4096 }

// mustClose reports whether a net order is acceptable only as a closing order: its account may not open that many lots,
// but holds enough to close. An account must always be able to reduce a position.
func (e *Exchange) mustClose(m *market.Market, d order.Order) bool {
	p := e.ledger.Peek(m.Index, d.AccountIndex)
	if risk.Terms(&m.Terms, d.Remaining, d.Price) != risk.OK || p.Holding(d.Side, record.CloseAny).Unordered(&m.Terms) < d.Remaining {
		return false
	}
	frozen.Price(&d, m.Book, &m.Terms)
	limit, _, _ := e.overLimit(m, &d, nil)
	return limit != risk.OK || e.participants.Refuses(d.AccountIndex, d.Offset) || m.CheckLots(e.ledger, p, &d, d.Remaining) != risk.OK ||
		m.CheckFunds(e.ledger, e.marks, &d, nil) != risk.OK
}

// admit checks an order of a known instrument and account, calculates what it freezes,
// and begins its transaction. It returns the account's own orders that are to be cancelled first.
func (e *Exchange) admit(now int64, m *market.Market, d *order.Order, n *NewOrder, class gateway.Class) (own []*order.Order, reason risk.Reason) {
	if r := m.Closed(now, d.TimeInForce); r != risk.OK {
		return nil, r
	}
	if r := risk.Priced(&m.Terms, d.Sized(), d.Price, n.PriceFault); r != risk.OK {
		return nil, r
	}
	if d.Forced && !e.clearWay(now, m, d) {
		return nil, risk.BacklogFull
	}
	p := e.ledger.Peek(m.Index, d.AccountIndex)
	if r := m.CheckLots(e.ledger, p, d, d.Remaining); r != risk.OK {
		if n.CancelOwn {
			own = m.InTheWay(e.ledger, d)
		}
		if own == nil {
			return nil, r
		}
	}
	sent := d.Remaining
	switch {
	case d.Offset == record.Net:
		own = m.Overtaken(p, d)
	case d.Offset.Reduces(): // the further checks see only the lots that can trade
		if d.Remaining, own, reason = m.CheckReducer(e.ledger, d, n.CancelOwn); reason != risk.OK {
			return nil, reason
		}
	}
	worst, fills := d.Price, 0
	if m.Book.Touches(d) {
		met, r := m.CheckMakers(p, d, n.CancelOwn || d.Forced)
		if r != risk.OK {
			return nil, r
		}
		own, worst, fills = append(met, own...), m.Book.Farthest(d, &m.Terms), m.Book.FillsMax(d)
	}
	frozen.At(d, &m.Terms, worst)
	if e.participants.Limited(d.AccountIndex) {
		if r, _, _ := e.overLimit(m, d, nil); r != risk.OK {
			return nil, r
		}
	}
	if r := m.CheckFunds(e.ledger, e.marks, d, nil); r != risk.OK {
		return nil, r
	}
	isFull := m.Book.Len() >= e.liveOrdersMax
	if class == gateway.Orders && e.lacksRoomForEnd() { // a triggered order has its room already
		isFull = true
	}
	if isFull && d.TimeInForce.Rests() && !d.Forced {
		return nil, risk.BookFull
	}
	if reason = e.begin(m, d, own, fills, class); reason == risk.OK && d.Remaining != sent {
		d.Remaining = sent
		frozen.At(d, &m.Terms, worst)
	}
	return own, reason
}

// explain adds the amounts needed and available to the rejection of d. old is the order that d replaces, or nil. volume
// is the number of lots that d adds.
func (e *Exchange) explain(res *Result, m *market.Market, d, old *order.Order, volume int64) {
	switch res.Reason {
	case risk.InsufficientFunds:
		res.Needed, res.Available = e.ledger.Commits(m.Index, d, old), e.ledger.Spendable(m.Index, d.AccountIndex, e.marks)
	case risk.InsufficientToday, risk.InsufficientHistory, risk.InsufficientPosition:
		res.Needed, res.Available = e.ledger.ToClose(m.Index, d, volume)
	case risk.PositionLimit:
		h := e.ledger.Peek(m.Index, d.AccountIndex).Holding(d.Side, d.Offset)
		lots, pooled := e.ledger.Pooled(m.Index, d.AccountIndex, d.Side)
		if !pooled {
			lots = h.Volume() + h.Opening
		}
		if m.Terms.PositionLimit > 0 {
			res.Needed, res.Available = volume, max(0, m.Terms.PositionLimit-lots)
		}
	case risk.OrderLots, risk.OrderValue, risk.CreditLimit:
		_, res.Needed, res.Available = e.overLimit(m, d, old)
	}
}

// begin starts the transaction of an order that is about to be matched, with room for cancelling the orders in own.
// fills is an upper bound of its fills.
func (e *Exchange) begin(m *market.Market, o *order.Order, own []*order.Order, fills int, class gateway.Class) risk.Reason {
	if e.sweeping { // reject orders until the stopped accounts' orders are cancelled
		return risk.BacklogFull
	}
	others := len(own) + m.Reducers(o)
	if others > 0 && displacesForced(m, o, own) {
		return risk.ForcedClose
	}
	if e.gw.TryBegin(others+request.RecordsMax(fills), class) {
		return risk.OK
	}
	if !e.gw.Begin(m.RecordsMax(o, own), class) {
		return risk.BacklogFull
	}
	return risk.OK
}

// Refuse rejects an order and reports that to the drop copy. Callers also use it for faults that they find themselves,
// such as a value that does not fit into a NewOrder.
func (e *Exchange) Refuse(now int64, n *NewOrder, why risk.Reason) Result {
	if f := e.gw.Fanout(); f.Wanted(gateway.Executions) {
		f.Reject(&gateway.Rejected{
			Instrument: n.Instrument, Account: n.Account, ClientOrderID: n.ClientOrderID,
			Reason: uint8(why), Time: now,
		})
	}
	return Result{ClientOrderID: n.ClientOrderID, Reason: why}
}

// run matches o and ends the transaction. o is frozen and recorded, but not in the book. res is filled in place,
// because copying a struct that was just written stalls until all earlier stores are done.
func (e *Exchange) run(now int64, m *market.Market, o *order.Order, res *Result) {
	res.OrderID, res.ClientOrderID = o.ID, o.ClientOrderID
	open := o.Remaining
	if e.fills = e.fills[:0]; m.Book.Touches(o) {
		excess := e.excess(m, o)
		o.Remaining -= excess
		e.fills = m.Book.Match(o, e.fills)
		o.Remaining += excess
		res.Turnover, res.Fees = e.book(now, m, o, open)
	}
	res.Remaining, res.Filled = o.Remaining, open-o.Remaining
	taker := o.AccountIndex
	if o.Offset.Reduces() || m.Reducers(o) > 0 {
		e.placeAndCut(now, m, o, res)
	} else {
		res.Status = e.place(now, m, o, res.Filled)
	}
	if len(e.fills) > 0 {
		e.restate(now, m, taker)
	}
	res.Seq, res.GlobalSeq = m.Stream.Seq, e.gw.End()
	m.Announce(e.gw.Fanout())
}

// book enters the fills of taker into records and accounts, and forgets filled makers.
// open is taker.Remaining before matching. It returns the turnover in ticks × lots, and taker's fees.
func (e *Exchange) book(now int64, m *market.Market, taker *order.Order, open int64) (turnover, fees int64) {
	e.transaction++
	e.touched = e.touched[:0]
	for i := range e.fills {
		f := &e.fills[i]
		fees += e.fill(now, m, &gateway.Trade{Maker: f.Maker, Taker: taker, Price: f.Price, Volume: f.Volume}, open)
		open -= f.Volume
		turnover += f.Price * f.Volume
		if f.MakerDone {
			e.forget(m, f.Maker)
		}
	}
	return turnover, fees
}

// fill enters a trade into records and accounts, and returns the taker's fee. open is the taker's open lots before it.
func (e *Exchange) fill(now int64, m *market.Market, t *gateway.Trade, open int64) (fee int64) {
	e.lastTradeID = max(e.lastTradeID+1, e.firstID)
	e.trades++
	t.ID = e.lastTradeID
	t.MakerFee = e.ledger.Fee(m.Index, t.Maker, true, t.Price, t.Volume)
	t.TakerFee = e.ledger.Fee(m.Index, t.Taker, false, t.Price, t.Volume)
	e.gw.Traded(&m.Stream, now, t)
	closed := e.ledger.Fill(m.Index, t.Maker, t.Maker.Remaining+t.Volume, t.Price, t.Volume, t.MakerFee)
	closed += e.ledger.Fill(m.Index, t.Taker, open, t.Price, t.Volume, t.TakerFee)
	m.Traffic.Add(t.Volume, t.Price, closed)
	e.marks[m.Index] = t.Price
	e.touch(t.Maker.AccountIndex)
	return t.TakerFee
}

// touch notes that account i needs an AccountUpdate in this transaction.
func (e *Exchange) touch(i uint32) {
	if e.stamps[i] != e.transaction {
		e.stamps[i] = e.transaction
		e.touched = append(e.touched, i)
	}
}

// place rests or cancels the remainder of o, or releases o if it is filled.
func (e *Exchange) place(now int64, m *market.Market, o *order.Order, filled int64) Status {
	switch {
	case o.Remaining == 0:
		m.Release(o)
		return Filled
	case !o.TimeInForce.Rests():
		why := record.CancelIOC
		if o.TimeInForce == record.FOK {
			why = record.CancelFOK
		}
		return e.drop(now, m, o, why)
	}
	e.rest(m, o)
	if filled > 0 {
		return PartlyFilled
	}
	return Resting
}

// drop cancels the remainder of an order that is not in the book.
func (e *Exchange) drop(now int64, m *market.Market, o *order.Order, why record.CancelReason) Status {
	e.gw.Canceled(&m.Stream, now, o, why)
	e.ledger.Release(m.Index, o, o.Remaining)
	m.Release(o)
	return Canceled
}

func (e *Exchange) rest(m *market.Market, o *order.Order) {
	m.Book.Rest(o)
	e.ledger.Position(m.Index, o.AccountIndex).Quotes(o.Side).Add(o.Side, o.Price)
	if o.Offset.Reduces() {
		m.AddReducer(o)
	}
}

// forget unlists and releases an order that has left the book.
func (e *Exchange) forget(m *market.Market, o *order.Order) {
	e.unlist(m, o)
	m.Release(o)
}

// unlist removes an order from its account's quotes.
func (e *Exchange) unlist(m *market.Market, o *order.Order) {
	e.ledger.Position(m.Index, o.AccountIndex).Quotes(o.Side).Remove()
	if o.Offset.Reduces() {
		m.RemoveReducer(o)
	}
}

// restate writes an AccountUpdate for each account that the fills touched: the makers first, then the taker.
func (e *Exchange) restate(now int64, m *market.Market, taker uint32) {
	for _, i := range e.touched {
		e.ledger.Update(m.Index, i, e.gw.Account(&m.Stream, now))
	}
	e.ledger.Update(m.Index, taker, e.gw.Account(&m.Stream, now))
}

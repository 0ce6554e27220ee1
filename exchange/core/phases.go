package core

import (
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/frozen"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// SetPhase begins a phase of an instrument's trading day, or changes when the current phase ends. The Exchange has no
// clock, so the caller decides when.
//
// If this ends an auction, the book is first uncrossed at a single price; see match. An auction does not end while
// trading is halted.
func (e *Exchange) SetPhase(now int64, instrument record.Symbol, to calendar.Phase) Receipt {
	m := e.bySymbol.Get(&instrument)
	switch {
	case m == nil:
		return Receipt{Reason: risk.UnknownInstrument}
	case m.Expired:
		return Receipt{Reason: risk.Expired}
	case m.Phase == to:
		return Receipt{Seq: m.Stream.Seq}
	}
	ends, begins := m.Phase.Now.Collects() && !to.Now.Collects(), !m.Phase.Now.Collects() && to.Now.Collects()
	if ends && m.Halted {
		return Receipt{Reason: risk.TradingHalted}
	}
	if ends && e.isClockInDoubt() {
		return Receipt{Reason: risk.ClockInDoubt}
	}
	if e.sweep(now); e.sweeping || !e.finish(now) || begins && !e.cover(now, m) || ends && !e.match(now, m) || !e.recordPhase(now, m, to) {
		return Receipt{Reason: risk.BacklogFull}
	}
	res := Receipt{Seq: m.Stream.Seq, GlobalSeq: e.gw.Published()}
	m.Announce(e.gw.Fanout())
	e.activateElected(now, m)
	return res
}

// recordPhase records and applies a phase. It returns false if the outbox has no room.
func (e *Exchange) recordPhase(now int64, m *market.Market, p calendar.Phase) bool {
	if !e.gw.Begin(1, gateway.Urgent) {
		return false
	}
	e.enter(m, p)
	e.gw.Stated(&m.Stream, now, m.State())
	e.gw.End()
	return true
}

// enter applies a phase. Stop orders trigger in continuous trading only. When continuous trading begins, they are
// checked against the day's last trade, which may be from an auction.
func (e *Exchange) enter(m *market.Market, p calendar.Phase) {
	e.phaseChanges++
	if p.Now == record.Continuous && m.Phase.Now != p.Now && m.Traffic.Volume > 0 {
		m.Stops.Elect(e.marks[m.Index])
	}
	switch m.Phase = p; {
	case p == calendar.Begun:
		e.matched = m
	case e.matched == m:
		e.matched = nil
	}
	if m.Book.Collect(p.Now.Collects()) {
		frozen.Recompute(e.ledger, m.Index, m.Book, &m.Terms, func(_, _ *order.Order) bool { return true })
	}
}

// cover runs before an auction. It cancels every order that its account could not fund at the auction's worst price,
// such as the day's upper limit for the seller of a future. It returns false if the outbox fills up.
func (e *Exchange) cover(now int64, m *market.Market) bool {
	m.Book.Collect(true)
	short, undo := frozen.Recompute(e.ledger, m.Index, m.Book, &m.Terms, func(d, o *order.Order) bool {
		limit, _, _ := e.overMargin(m, d, o)
		return limit != risk.CreditLimit && m.CheckFunds(e.ledger, e.marks, d, o) != risk.InsufficientFunds
	})
	undo()
	m.Book.Collect(false)
	_, ok := e.cancelAll(now, m, short, risk.Because(record.CancelFunds))
	return ok
}

// finish completes an auction whose uncrossing was interrupted. Every request that could change the price calls it
// first. It returns false if the outbox fills up, and the request must then be rejected.
func (e *Exchange) finish(now int64) bool {
	if e.matched == nil {
		return true
	}
	if !e.match(now, e.matched) || !e.cancelLate(now) {
		return false
	}
	e.matched = nil
	return true
}

// finishIn is finish for a cancel, which can change the price only in its own instrument.
func (e *Exchange) finishIn(now int64, instrument record.Symbol) bool {
	return e.finish(now) || e.matched.Terms.Symbol != instrument
}

// match uncrosses an auction, in several transactions. It first records the phase calendar.Begun. If the outbox fills
// up, it returns false, and finish continues later, possibly after a failover. Nothing else changes the book in
// between, so the rest trades at the same price.
func (e *Exchange) match(now int64, m *market.Market) bool {
	defer e.gw.Sign(e.gw.Sign(nil))
	if !m.Book.Crossed() {
		return true
	}
	if m.Phase != calendar.Begun && !e.recordPhase(now, m, calendar.Begun) {
		return false
	}
	a := m.Book.Auction(e.reference(m))
	for left := a.Volume; left > 0; {
		records := e.portion(int(crossRecords*min(left, settleChunk)), gateway.Urgent)
		if records < crossRecords || !e.gw.Begin(records, gateway.Urgent) {
			return false
		}
		left -= e.cross(now, m, a.Price, records/crossRecords)
		e.gw.End()
	}
	return true
}

// crossRecords is the maximum number of records of an auction trade: the trade and two account updates.
const crossRecords = 3

// cross makes up to n trades between resting orders at price, and returns the lots. The older order is the maker.
func (e *Exchange) cross(now int64, m *market.Market, price int64, n int) (lots int64) {
	e.transaction++
	e.touched = e.touched[:0]
	for ; n > 0; n-- {
		c, ok := m.Book.Cross(price)
		if !ok {
			break
		}
		maker, taker := c.Buy, c.Sell
		if maker.ID > taker.ID {
			maker, taker = taker, maker
		}
		e.fill(now, m, &gateway.Trade{Maker: maker, Taker: taker, Price: price, Volume: c.Volume}, taker.Remaining+c.Volume)
		e.touch(taker.AccountIndex)
		for _, o := range [...]*order.Order{maker, taker} {
			if o.Remaining == 0 {
				e.forget(m, o)
			}
		}
		lots += c.Volume
	}
	for _, i := range e.touched {
		e.ledger.Update(m.Index, i, e.gw.Account(&m.Stream, now))
	}
	return lots
}

// reference returns the last price, which may be 0, or the middle of the daily limits if there is none. An auction that
// takes several transactions keeps its price because its first trade becomes the reference for the rest.
func (e *Exchange) reference(m *market.Market) int64 {
	if last := e.marks[m.Index]; last != 0 || m.Traded() {
		return last
	}
	return m.Terms.LowerLimit + (m.Terms.UpperLimit-m.Terms.LowerLimit)/2
}

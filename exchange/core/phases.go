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

// SetPhase begins a phase of an instrument's trading day, or states another end of the present one. Whoever has the
// clock calls it.
//
// If this ends an auction, all that can trade first does so, at one price: see match. While trading is halted, an auction
// does not end.
func (e *Exchange) SetPhase(now int64, instrument record.Symbol, to calendar.Phase) Receipt {
	m := e.bySymbol.Get(instrument)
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
	if e.sweep(now); e.sweeping || !e.finish(now) || begins && !e.cover(now, m) || ends && !e.match(now, m) || !e.recordPhase(now, m, to) {
		return Receipt{Reason: risk.BacklogFull}
	}
	res := Receipt{Seq: m.Stream.Seq, GlobalSeq: e.gw.Published()}
	e.announce(m)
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

// enter applies a phase. Orders that wait for a price are triggered in continuous trading only. When that begins, the
// last trade of the day counts, which may be an auction's.
func (e *Exchange) enter(m *market.Market, p calendar.Phase) {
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
		frozen.Again(e.ledger, m.Index, m.Book, &m.Terms, func(_, _ *order.Order) bool { return true })
	}
}

// cover cancels the orders whose accounts can not fund them at the worst price of the auction that is to begin: for sellers
// of a future, that is the highest price of the day. It returns false if the outbox has no room for all.
func (e *Exchange) cover(now int64, m *market.Market) bool {
	m.Book.Collect(true)
	short, undo := frozen.Again(e.ledger, m.Index, m.Book, &m.Terms, func(d, o *order.Order) bool {
		limit, _, _ := e.overLimit(m, d, o)
		return limit != risk.CreditLimit && m.CheckFunds(e.ledger, e.marks, d, e.ledger.Commits(m.Index, d, o)) != risk.InsufficientFunds
	})
	undo()
	m.Book.Collect(false)
	_, ok := e.cancelAll(now, m, short, risk.Because(record.CancelFunds))
	return ok
}

// finish trades what is left of an auction that has begun to trade. Every request calls it first that could change the
// price. It returns false if the outbox has no room for all: then no such request is taken.
func (e *Exchange) finish(now int64) bool {
	if e.matched != nil && !e.match(now, e.matched) {
		return false
	}
	e.matched = nil
	return true
}

// match trades all that an auction can at its price, in several transactions. Before the first one it records the phase
// calendar.Begun. If the outbox has no room for all, it returns false, and finish goes on, also in an exchange that
// takes over. As nothing else has changed the book, the rest has the same price.
func (e *Exchange) match(now int64, m *market.Market) bool {
	if !m.Book.Crossed() {
		return true
	}
	if m.Phase != calendar.Begun && !e.recordPhase(now, m, calendar.Begun) {
		return false
	}
	a := m.Book.Auction(e.reference(m))
	for left := a.Volume; left > 0; {
		records := e.portion(int(crossRecords * min(left, settleChunk)))
		if records < crossRecords || !e.gw.Begin(records, gateway.Urgent) {
			return false
		}
		left -= e.cross(now, m, a.Price, records/crossRecords)
		e.gw.End()
	}
	return true
}

// crossRecords is how many records a trade between resting orders has at most: its own, and both accounts.
const crossRecords = 3

// cross has up to n pairs of resting orders trade at price, and returns the lots. The older order is the maker.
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

// reference returns the last price, which may be 0, or the middle of the daily limits before the first one. An auction that
// trades in several transactions keeps its price only if that is the reference of the later ones.
func (e *Exchange) reference(m *market.Market) int64 {
	if last := e.marks[m.Index]; last != 0 || m.Traded() {
		return last
	}
	return m.Terms.LowerLimit + (m.Terms.UpperLimit-m.Terms.LowerLimit)/2
}

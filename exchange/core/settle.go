package core

import (
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
)

// settleChunk is the maximum number of records in one transaction of Settle or CancelAll,
// except for the one with a Settlement for every instrument. Transactions are smaller
// if the outbox lacks room.
const settleChunk = 256

// Settle ends the trading day of all instruments. It cancels day orders, marks every position to its settlement price,
// turns today's positions into history, and sets the next day's limits. prices must name every listed instrument once,
// except expired ones. day is yyyymmdd and later than the last settled day.
//
// An instrument expires if its last trading day is day or earlier: all positions are closed at its price. It stays
// visible until the next settlement delists it. If all instruments have expired, Settle changes nothing.
//
// If any balance would exceed account.BalanceBound, Settle rejects the whole settlement with BadAmount and names the
// account. If an auction is still to be uncrossed, it returns WrongPhase, unless that instrument is halted.
//
// Settle returns BacklogFull if the outbox fills up before positions are marked, or if AccountUpdates of the previous
// settlement still cannot be written. Orders cancelled so far stay cancelled, and the call can be repeated.
func (e *Exchange) Settle(now int64, day uint32, prices []SettlementPrice) Settled {
	if day <= e.day || !order.ValidDay(day) {
		detail := fmt.Sprintf("day %d, settled last: %d", day, e.day)
		if e.mayGoBack(now, day) {
			detail += "; if that day was a mistake, set unusual"
		}
		return Settled{Reason: risk.BadDay, Detail: detail}
	}
	return e.settleDay(now, day, prices)
}

// SettleBack is Settle that also takes a recent day if the last settled one is still in the future. That settlement's
// effects stay, and days count on from this one.
func (e *Exchange) SettleBack(now int64, day uint32, prices []SettlementPrice) Settled {
	switch {
	case !e.mayGoBack(now, day):
		return e.Settle(now, day, prices)
	case len(e.expired()) == len(e.markets):
		return badPrice("all instruments have expired; list one without a last trading day first")
	}
	return e.settleDay(now, day, prices)
}

// mayGoBack reports whether day is in the last week, and the last settled day has not begun in any time zone.
func (e *Exchange) mayGoBack(now int64, day uint32) bool {
	var utc *calendar.Calendar
	today := utc.Date(now + int64(14*time.Hour))
	return day <= today && today < e.day && day >= utc.Date(now-int64(7*24*time.Hour)) && order.ValidDay(day)
}

func (e *Exchange) settleDay(now int64, day uint32, prices []SettlementPrice) Settled {
	if e.isClockInDoubt() {
		return Settled{Reason: risk.ClockInDoubt}
	}
	byMarket, refused := e.checkSettlement(day, prices)
	if refused.Reason != risk.OK {
		return refused
	}
	if len(byMarket) == 0 {
		return Settled{GlobalSeq: e.gw.Published()}
	}
	if !e.finish(now) || !e.stateSettled(now) {
		return Settled{Reason: risk.BacklogFull, GlobalSeq: e.gw.Published()}
	}
	canceled, ok := e.endDay(now, day)
	if !ok || !e.gw.Begin(len(e.markets), gateway.Urgent) {
		return Settled{Reason: risk.BacklogFull, OrdersCanceled: canceled, GlobalSeq: e.gw.Published()}
	}
	res := Settled{OrdersCanceled: canceled}
	e.remove(e.expired()...)
	for _, m := range e.markets {
		s := m.NextDay(day, byMarket[m], e.calendars.DayAfter(m.Terms.Symbol, day), e.ledger.PriceMax(m.Index))
		if s.Final != (order.FinalPrice{}) {
			res.Expired = append(res.Expired, m.Terms.Symbol)
		}
		e.gw.Settled(&m.Stream, now, &s)
		e.settle(m, &s)
	}
	e.gw.End()
	e.stateSettled(now)
	e.beginDay(now)
	under, _, _ := e.ledger.CloseOuts(e.marks, 0, e.ledger.Len())
	for _, c := range under {
		res.CloseOut = append(res.CloseOut, c.ID)
	}
	res.UpdatesLate = len(e.lateUpdates)
	e.ActivateElected(now)
	res.GlobalSeq = e.gw.Published()
	for _, m := range e.markets {
		m.Announce(e.gw.Fanout())
	}
	return res
}

// NewDay changes terms within a settlement: positions are marked, and the books are empty. Close-outs are listed, and
// orders carried over, by the changed terms.
type NewDay func(now int64, e *Exchange)

// OnNewDay makes each settlement call begin.
func (e *Exchange) OnNewDay(begin NewDay) { e.newDay = begin }

// NewDay returns what OnNewDay has set, or nil.
func (e *Exchange) NewDay() NewDay { return e.newDay }

func (e *Exchange) beginDay(now int64) {
	if e.newDay != nil {
		defer e.gw.Sign(e.gw.Sign(nil)) // the changes are not acts of whoever settles
		e.newDay(now, e)
	}
}

// checkSettlement checks the prices, and returns each market's mark.
func (e *Exchange) checkSettlement(day uint32, prices []SettlementPrice) (map[*market.Market]market.Mark, Settled) {
	marks := make(map[*market.Market]market.Mark, len(e.markets))
	for i := range prices {
		m := e.bySymbol.Get(&prices[i].Instrument)
		if _, twice := marks[m]; twice {
			return nil, badPrice("%s is named twice", e.Name(prices[i].Instrument))
		}
		if m == nil {
			return nil, badPrice("%s is not listed", e.Name(prices[i].Instrument))
		}
		k, err := m.Mark(day, prices[i].Price, prices[i].Final, e.ledger.WorthLimit)
		if err != nil {
			return nil, badPrice("%v", err)
		}
		marks[m] = k
	}
	lots := make([]int64, len(e.markets))
	for _, m := range e.markets {
		k, ok := marks[m]
		switch {
		case !ok && !m.Expired:
			return nil, badPrice("%s has no price", m.Terms.Name())
		case m.Phase.Now.Collects() && m.Phase != calendar.Begun && m.Book.Crossed() && !m.Halted:
			return nil, Settled{Reason: risk.WrongPhase, Detail: m.Terms.Name() + ": its auction is still to trade; settle after that, or halt the instrument first to have the orders cancelled"}
		}
		lots[m.Index] = k.Lot
	}
	if len(e.markets) == 0 {
		return nil, badPrice("no instrument is listed")
	}
	if id, balance, ok := e.ledger.CheckSettle(lots); !ok {
		return nil, Settled{Reason: risk.BadAmount, Detail: fmt.Sprintf(
			"account %d would have %d minor units; withdraw or deposit first", id, balance)}
	}
	return marks, Settled{}
}

func badPrice(format string, args ...any) Settled {
	return Settled{Reason: risk.BadPrices, Detail: fmt.Sprintf(format, args...)}
}

// portion returns the size of the next transaction in records. It starts with the smaller of want and settleChunk, and
// halves that until the outbox has room, down to one.
func (e *Exchange) portion(want int, class gateway.Class) int {
	n := min(want, settleChunk)
	for n > 1 && !e.gw.HasRoom(n, class) {
		n /= 2
	}
	return n
}

func (e *Exchange) settle(m *market.Market, s *gateway.Settlement) {
	if e.lateUpdates == nil {
		e.lateUpdates = make([]holding, 0, e.ledger.PositionCount())
	}
	for _, i := range e.ledger.Holders(m.Index) {
		e.lateUpdates = append(e.lateUpdates, holding{m, i})
	}
	m.Settle(s)
	if s.Final == (order.FinalPrice{}) {
		e.ledger.Settle(m.Index, s.Price)
	} else {
		lot, _, _ := m.Terms.FinalWorth(s.Final)
		e.ledger.CloseAll(m.Index, lot)
	}
	e.marks[m.Index] = s.Price
	e.day = s.Day
}

// holding is a position that the last settlement has changed, or closed.
type holding struct {
	market  *market.Market
	account uint32
}

// stateSettled writes an AccountUpdate for every position that the settlement changed, in chunks. It returns false if
// the outbox fills up; ActivateElected writes the rest later.
func (e *Exchange) stateSettled(now int64) bool {
	for len(e.lateUpdates) > 0 {
		m, n := e.lateUpdates[0].market, 1
		for n < min(len(e.lateUpdates), settleChunk) && e.lateUpdates[n].market == m {
			n++
		}
		n = e.portion(n, gateway.Urgent)
		if !e.gw.Begin(n, gateway.Urgent) {
			return false
		}
		for _, h := range e.lateUpdates[:n] {
			e.ledger.PrefetchUpdate(m.Index, h.account)
		}
		for _, h := range e.lateUpdates[:n] {
			e.ledger.Update(m.Index, h.account, e.gw.Account(&m.Stream, now))
		}
		e.gw.End()
		e.lateUpdates = e.lateUpdates[n:]
	}
	e.lateUpdates = nil
	return true
}

package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/bust"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Busted answers Bust.
type Busted struct {
	Receipt
	Detail         string // what exactly was refused
	OrdersCanceled int
}

func noBust(why risk.Reason, format string, args ...any) Busted {
	return Busted{Receipt: Receipt{Reason: why}, Detail: fmt.Sprintf(format, args...)}
}

// DayOf returns what bust.Find needs to know of an instrument; ok is false if that is not listed.
func (e *Exchange) DayOf(instrument record.Symbol) (day bust.Day, ok bool) {
	m := e.bySymbol.Get(&instrument)
	if m == nil {
		return day, false
	}
	return bust.Day{Terms: m.Terms, After: m.DaySeq, Through: m.Stream.Seq, Volume: m.Traffic.Volume, Settlement: m.Settlement}, true
}

// Bust undoes a trade since the last settlement; see account.Ledger.Unfill. It first cancels the closing orders that have
// reserved the trade's lots. With dryRun it only checks. No other bust may run between DayOf and Bust.
func (e *Exchange) Bust(now int64, t *bust.Trade, dryRun bool) (res Busted) {
	m := e.bySymbol.Get(&t.Instrument)
	switch {
	case t.Busted:
		return res
	case m == nil || t.Settled || t.Seq <= m.DaySeq:
		return noBust(risk.TradeSettled, "trade %d", t.TradeID)
	case e.isClockInDoubt():
		return noBust(risk.ClockInDoubt, "trade %d", t.TradeID)
	case !e.finish(now):
		return noBust(risk.BacklogFull, "trade %d", t.TradeID)
	case t.LastTrimmed && m.Traffic.Volume == t.Day.Volume:
		return noBust(risk.BadPrices, "the last price without trade %d is that of an earlier trade, which is trimmed; find it in the lake, and give it as last_price (--last-price)", t.TradeID)
	}
	basis := e.basisOf(m, t)
	sides, res := e.checkBust(m, &t.TradeExecuted, &basis)
	if res.Reason != risk.OK {
		return res
	}
	closers := append(e.overdrawn(m, &sides[0]), e.overdrawn(m, &sides[1])...)
	if dryRun {
		return Busted{OrdersCanceled: len(closers)}
	}
	canceled, ok := e.cancelAll(now, m, closers, risk.Because(record.CancelPosition))
	if !ok || !e.gw.Begin(4+m.Reducers(&sides[0].reverse)+m.Reducers(&sides[1].reverse), gateway.Urgent) {
		return noBust(risk.BacklogFull, "trade %d stands, and %d orders were cancelled", t.TradeID, canceled)
	}
	e.gw.Busted(&m.Stream, now, basis, t.TradeExecuted)
	e.unfill(m, &t.TradeExecuted, basis.LastPrice, &sides)
	for n := range sides {
		canceled += e.cutReducers(now, m, &sides[n].reverse, new(Result))
	}
	for n := range sides {
		e.ledger.Update(m.Index, sides[n].reverse.AccountIndex, e.gw.Account(&m.Stream, now))
	}
	res = Busted{Receipt: Receipt{Seq: m.Stream.Seq, GlobalSeq: e.gw.End()}, OrdersCanceled: canceled}
	m.Announce(e.gw.Fanout())
	return res
}

// basisOf brings what was read of a trade up to date.
func (e *Exchange) basisOf(m *market.Market, t *bust.Trade) record.BustBasis {
	b := record.BustBasis{TradeSeq: t.Seq, LastPrice: t.Last, Maker: t.Sides[0].Closed, Taker: t.Sides[1].Closed}
	switch {
	case m.Traffic.Volume != t.Day.Volume: // it has traded since
		b.LastPrice = e.marks[m.Index]
	case t.Last == 0 && !m.Settled && (m.Traffic.Volume == t.Volume || m.Terms.LowerLimit > 0): // lots may be left, and need a price
		b.LastPrice = m.Terms.LowerLimit + (m.Terms.UpperLimit-m.Terms.LowerLimit)/2
	}
	for n, closed := range [...]*record.Reopened{&b.Maker, &b.Taker} {
		p := bust.Parties(&t.TradeExecuted)[n]
		if i, open := e.ledger.Find(p.Account); open && t.Sides[n].Nets { // later trades would have closed these lots, and opened fewer
			lots := closed.Today + closed.History
			lots = min(lots, max(0, e.ledger.Peek(m.Index, i).Holding(p.Side, record.Open).Volume()-(t.Volume-lots)))
			bust.Take(closed, lots-min(lots, closed.History), min(lots, closed.History))
		}
	}
	return b
}

// bustSide is one account's part in a bust.
type bustSide struct {
	bust.Party
	closed  record.Reopened
	reverse order.Order // would close the lots that the trade opened
}

// checkBust returns the maker's and the taker's part, or why the ledger cannot take the bust.
func (e *Exchange) checkBust(m *market.Market, t *record.TradeExecuted, b *record.BustBasis) (sides [2]bustSide, refused Busted) {
	if t.Volume <= 0 || t.Volume > m.Traffic.Volume || t.MakerAccount == t.TakerAccount {
		return sides, noBust(risk.BadVolume, "trade %d has %d of the day's %d lots, or only one account", t.TradeID, t.Volume, m.Traffic.Volume)
	}
	for n, closed := range [...]record.Reopened{b.Maker, b.Taker} {
		p := bust.Parties(t)[n]
		i, open := e.ledger.Find(p.Account)
		if !open {
			return sides, noBust(risk.UnknownAccount, "account %d", p.Account)
		}
		sides[n] = bustSide{p, closed, order.Order{AccountIndex: i, Side: p.Side.Opposite(), Offset: record.CloseAny, Remaining: t.Volume - closed.Today - closed.History}}
		if !e.staysBounded(m, t, &sides[n]) {
			return sides, noBust(risk.BadAmount, "account %d", p.Account)
		}
		if why := e.canReturn(m, t, &sides[n]); why != risk.OK {
			return sides, noBust(why, "account %d cannot give back what it got; cancel its orders, bust its later trades first, or adjust cash instead", p.Account)
		}
	}
	return sides, Busted{}
}

// staysBounded reports whether a bust keeps an account within the bounds of package account, like an opening order.
func (e *Exchange) staysBounded(m *market.Market, t *record.TradeExecuted, s *bustSide) bool {
	if quote := e.ledger.Asset(m.Terms.Quote.Name); quote != nil && t.MakerFee+t.TakerFee > quote.Room() {
		return false
	}
	a, worth, c := e.ledger.PeekAccount(s.reverse.AccountIndex), e.ledger.LotWorth(m.Index), &s.closed
	return min(c.Today, c.History, s.reverse.Remaining) >= 0 && risk.Worth(a, worth, record.Open, t.Volume) == risk.OK && risk.Funds(a, record.Open, 0) == risk.OK &&
		max(c.TodayCost, -c.TodayCost) <= c.Today*worth && max(c.HistoryCost, -c.HistoryCost) <= c.History*worth
}

// canReturn checks that an account still has the asset that a spot trade gave it. Money may be owed, and assets may not.
func (e *Exchange) canReturn(m *market.Market, t *record.TradeExecuted, s *bustSide) risk.Reason {
	i, base, quote := s.reverse.AccountIndex, e.ledger.Asset(m.Terms.Base.Name), e.ledger.Asset(m.Terms.Quote.Name)
	switch {
	case s.Side == record.Sell && quote != nil && quote.Of(i).Free() < m.Terms.Turnover(t.Price*t.Volume)-s.Fee:
		return risk.InsufficientFunds
	case s.Side == record.Sell || !m.Terms.Spot():
	case base != nil && base.Of(i).Free() < t.Volume*m.Terms.BaseLot, base == nil && e.ledger.Peek(m.Index, i).Long.Volume() < t.Volume:
		return risk.InsufficientPosition
	}
	return risk.OK
}

// overdrawn returns the closing orders for which a bust leaves too few lots. Forced and older orders are served first.
func (e *Exchange) overdrawn(m *market.Market, s *bustSide) []*order.Order {
	i := s.reverse.AccountIndex
	closers := m.Closers(&s.reverse, e.ledger.Resting(m.Index, i))
	slices.SortFunc(closers, func(a, b *order.Order) int {
		if a.Forced == b.Forced {
			return cmp.Compare(a.ID, b.ID)
		} else if a.Forced {
			return -1
		}
		return 1
	})
	return unserved(e.ledger.Peek(m.Index, i).Holding(s.Side, record.Open).Without(s.reverse.Remaining), m.Terms.Closing, closers)
}

// unserved lets closing orders reserve the lots of h anew, one after the other. It returns those that find too few.
func unserved(h account.Holding, rule record.Closing, closers []*order.Order) (left []*order.Order) {
	h.Closing, h.Today.Frozen, h.History.Frozen = 0, 0, 0
	for _, o := range closers {
		switch {
		case o.Remaining > h.Free(rule, o.Offset):
			left = append(left, o)
		case rule != record.CloseAsAsked || o.Offset == record.CloseAny:
			h.Closing += o.Remaining
		default:
			h.Leg(o.Offset).Frozen += o.Remaining
		}
	}
	return left
}

// unfill applies a bust that has been checked.
func (e *Exchange) unfill(m *market.Market, t *record.TradeExecuted, last int64, sides *[2]bustSide) {
	for n := range sides {
		s, i := &sides[n], sides[n].reverse.AccountIndex
		m.Traffic.OpenInterest -= e.ledger.Peek(m.Index, i).Long.Volume()
		e.ledger.Unfill(m.Index, i, s.Side, t.Price, t.Volume, s.Fee, s.closed)
		m.Traffic.OpenInterest += e.ledger.Peek(m.Index, i).Long.Volume()
	}
	m.Traffic.Volume -= t.Volume
	m.Traffic.Turnover -= t.Price * t.Volume
	e.marks[m.Index] = last
}

func (p *Replayer) applyBust(m *market.Market, t *record.TradeExecuted) error {
	b := &p.basis
	if b.GlobalSeq+1 != t.GlobalSeq || b.TradeSeq <= m.DaySeq || b.TradeSeq >= b.Seq || t.TradeID > p.e.lastTradeID || p.incoming != nil {
		return fmt.Errorf("the bust of trade %d does not follow a basis that names a trade of this day", t.TradeID)
	}
	sides, refused := p.e.checkBust(m, t, b)
	if refused.Reason != risk.OK {
		return &risk.Error{Reason: refused.Reason, Detail: refused.Detail}
	}
	if len(p.e.overdrawn(m, &sides[0]))+len(p.e.overdrawn(m, &sides[1])) > 0 {
		return fmt.Errorf("the bust of trade %d takes lots that live orders will close", t.TradeID)
	}
	p.e.unfill(m, t, b.LastPrice, &sides)
	return nil
}

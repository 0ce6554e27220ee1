package core

import (
	"slices"

	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// A forced order is an operator's closing order. Nothing that the account's traders do keeps it out, or changes it.

func isForced(o *order.Order) bool { return o.Forced }

// force marks an operator's order. An iceberg stays an ordinary order, because the mark
// takes the place of the display size; see record.OrderInsert.Forced.
func (e *Exchange) force(n *NewOrder, d *order.Order) {
	d.Forced = !d.Offset.Opens() && n.Display == 0 && n.Volume < record.DisplayMax
}

// clearWay cancels the traders' orders that claim the lots of the forced order d. They may be too many for one
// transaction. It returns false if the outbox fills up.
func (e *Exchange) clearWay(now int64, m *market.Market, d *order.Order) bool {
	if !m.TakesEffect(d) || !d.Kind.Takes() && m.Book.Crosses(d) {
		return true
	}
	_, ok := e.cancelAll(now, m, e.rivals(m, new(*d)), risk.Because(record.CancelByOperator)) // the copy keeps all other drafts off the heap
	return ok
}

// rivals returns the orders for clearWay; none if d needs no help, or would be refused anyway.
func (e *Exchange) rivals(m *market.Market, d *order.Order) []*order.Order {
	var forced, traders []*order.Order
	for _, o := range m.Own(d.AccountIndex, e.ledger.Resting(m.Index, d.AccountIndex)) {
		switch {
		case o.Side != d.Side, !d.Offset.Reduces() && (o.Offset.Opens() || o.Offset.Reduces()):
		case o.Forced:
			forced = append(forced, o)
		default:
			traders = append(traders, o)
		}
	}
	switch p := e.ledger.Peek(m.Index, d.AccountIndex); {
	case m.Terms.Paired():
		if needed, free := e.ledger.ToClose(m.Index, d, d.Remaining); free < needed && needed <= free+order.Open(traders)*m.Terms.BaseLot {
			return traders
		}
	case d.Offset.Reduces():
		if lots := min(d.Remaining, p.Net(d.Side)-order.Open(forced)); lots > 0 && (m.Covered(p, d, nil) < lots || m.Reducers(d) >= market.ReducersMax) {
			return traders
		}
	default:
		if left := unserved(*p.Holding(d.Side, d.Offset), m.Terms.Closing, slices.Concat(forced, []*order.Order{d}, traders)); !slices.Contains(left, d) {
			return left
		}
	}
	return nil
}

// displacesForced reports whether a trader's order would cancel a forced order, or could get it lowered. own is what o
// cancels first.
func displacesForced(m *market.Market, o *order.Order, own []*order.Order) bool {
	return !o.Forced && (slices.ContainsFunc(own, isForced) || m.HasForcedReducer(o))
}

package core

import (
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// cancelAfterAuction remembers cancels that an interrupted auction holds up, so that the orders trade in nothing but that
// auction. The caller still refuses the request, because a restart forgets them. An operator's cancel is not remembered: it
// would be recorded without its author.
func (e *Exchange) cancelAfterAuction(why record.CancelReason, orders ...*order.Order) {
	if why == record.CancelByOperator {
		return
	}
	if e.lateCancels == nil {
		e.lateCancels = make(map[uint64]record.CancelReason)
	}
	for _, o := range orders {
		e.lateCancels[o.ID] = why
	}
}

// cancelLate cancels what the auction has left of the remembered orders. It returns false if the outbox fills up.
func (e *Exchange) cancelLate(now int64) bool {
	defer e.gw.Sign(e.gw.Sign(nil))
	m := e.matched
	var left []*order.Order
	for _, id := range slices.Sorted(maps.Keys(e.lateCancels)) {
		if s := m.Stops.Get(id); s != nil {
			left = append(left, &s.Order)
		} else if o := m.Book.Find(id); o != nil {
			left = append(left, o)
		}
	}
	_, ok := e.cancelAll(now, m, left, func(o *order.Order) record.CancelReason { return e.lateCancels[o.ID] })
	if ok {
		e.lateCancels = nil
	}
	return ok
}

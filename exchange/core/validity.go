package core

import (
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// endDay takes all orders off the books, market by market in the order of listing. Orders that outlive the day return
// after the settlement, or keep waiting for their trigger. It returns the number cancelled for good; ok is false if the
// outbox filled up.
func (e *Exchange) endDay(now int64, day uint32) (canceled int, ok bool) {
	for _, m := range e.markets {
		passed := e.passed(m, day)
		n, ok := e.takeOff(now, m, m.EndWith(day, passed), gateway.Urgent, func(o *order.Order) record.CancelReason {
			if m.Outlives(o.TimeInForce, m.Until[o.ID], day, passed) {
				return record.CancelCarried
			}
			return record.CancelEndOfDay
		})
		if canceled += n; !ok {
			return canceled, false
		}
	}
	return canceled, true
}

// passed returns the cutoff for GTD orders when day is settled: the next trading day as yyyymmdd, minus 1 (not always a
// valid date). For an instrument without trading hours it returns day, because any date can be a trading day.
func (e *Exchange) passed(m *market.Market, day uint32) uint32 {
	if day == 0 || m.Phase == (calendar.Phase{}) {
		return day
	}
	return e.calendars.DayAfter(m.Terms.Symbol, day) - 1
}

// cancelAll cancels orders, up to settleChunk per transaction. It returns the number cancelled for good; ok is false if
// the outbox filled up.
func (e *Exchange) cancelAll(now int64, m *market.Market, orders []*order.Order, why func(*order.Order) record.CancelReason) (canceled int, ok bool) {
	return e.takeOff(now, m, orders, gateway.Ends, why)
}

// takeOff is cancelAll in any class. An order that is only carried over must not use the room that is kept for its end.
func (e *Exchange) takeOff(now int64, m *market.Market, orders []*order.Order, class gateway.Class, why func(*order.Order) record.CancelReason) (canceled int, ok bool) {
	for len(orders) > 0 {
		n := e.portion(len(orders), class)
		if !e.gw.Begin(n, class) {
			return canceled, false
		}
		for _, o := range orders[:n] {
			reason := why(o)
			if reason != record.CancelCarried {
				canceled++
			}
			e.cancel(now, m, o, reason)
		}
		e.gw.End()
		m.Announce(e.gw.Fanout())
		orders = orders[n:]
	}
	return canceled, true
}

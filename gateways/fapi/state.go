package fapi

import (
	"strconv"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
)

func decimalInt(n int64) string { return strconv.FormatInt(n, 10) }

// state is what is known of an order.
type state struct {
	id            uint64
	client        names.Name
	first         uint64 // the first client order id that the account's trader saw
	instrument    string
	tick          order.Instrument // TickSize and Decimals only
	seq           uint64           // last record of the instrument's stream that it reflects
	changed       uint64           // the record that last changed price or volume, 0 if none was seen
	side          pb.Side
	offset        pb.Offset
	kind          pb.Kind
	force         pb.TimeInForce
	price         int64 // ticks
	volume        int64 // total lots
	filled        int64
	cost          int64 // ticks × lots, of the lots in priced
	priced        int64 // lots with known prices: all of filled, unless some traded before the order was first seen
	status        string
	created, last int64 // Unix nanoseconds, 0 if not known
	// listed is the order's seq when it was first seen in the list of live orders. It is reset to 0 once the records up
	// to there have been read.
	listed uint64

	// For conditional orders:
	trigger      pb.Trigger
	triggerPrice int64 // ticks
	triggered    int64 // Unix nanoseconds, 0 until it triggers
}

// The states of orders, as clients know them.
const (
	statusNew      = "NEW"
	statusPartly   = "PARTIALLY_FILLED"
	statusFilled   = "FILLED"
	statusCanceled = "CANCELED"
	statusRejected = "REJECTED" // rejected when it triggered
	statusExpired  = "EXPIRED"  // an immediate order's remainder, or the trading day has ended
)

func (o *state) done() bool { return o.status != statusNew && o.status != statusPartly }

// reduceOnly reports whether the order can only close lots.
func (o *state) reduceOnly() bool {
	return o.offset == pb.Offset_OFFSET_CLOSE || o.offset == pb.Offset_OFFSET_CLOSE_TODAY || o.offset == pb.Offset_OFFSET_CLOSE_ANY
}

// resting returns the state of an order that rests.
func resting(l *pb.LiveOrder, in *instrument) *state {
	o := &state{
		id: l.OrderId, client: names.Name{Number: l.ClientOrderId, Text: l.ClientOrderText}, instrument: l.Instrument, tick: in.Ticks, seq: l.Seq, listed: l.Seq, side: l.Side, offset: l.Offset, kind: l.Kind, force: l.TimeInForce,
		price: l.Price, volume: l.Volume, filled: l.Volume - l.Remaining, status: statusNew,
		trigger: l.Trigger, triggerPrice: l.TriggerPrice,
	}
	if o.filled > 0 {
		o.status = statusPartly
	}
	return o
}

// began merges in was, the order's history up to when it was first seen in the list of live orders.
func (o *state) began(was *state) {
	o.cost, o.priced, o.created, o.last, o.listed = o.cost+was.cost, o.priced+was.priced, was.created, max(o.last, was.last), 0
	if was.trigger != 0 { // the list omits the trigger once the order rests
		o.trigger, o.triggerPrice, o.triggered = was.trigger, was.triggerPrice, max(o.triggered, was.triggered)
	}
}

func (o *state) traded(price, volume, at int64) {
	o.filled += volume
	o.cost += price * volume
	o.priced += volume
	o.last, o.status = at, statusPartly
	if o.filled >= o.volume {
		o.status = statusFilled
	}
}

func (o *state) canceled(why pb.CancelReason, at int64) {
	if why == pb.CancelReason_CANCEL_REASON_CARRIED {
		return // it comes back after the settlement
	}
	o.last, o.status = at, statusExpired
	switch failed := why >= pb.CancelReason_CANCEL_REASON_FUNDS && why != pb.CancelReason_CANCEL_REASON_STOPPED; {
	case failed && o.waits():
		o.status = statusRejected
	case why == pb.CancelReason_CANCEL_REASON_USER, why >= pb.CancelReason_CANCEL_REASON_OWN:
		o.status = statusCanceled
	}
}

// amended changes price and volume; left is how many lots rest now.
func (o *state) amended(client names.Name, price, left, at int64) {
	if client.Number != o.client.Number && client.Number != 0 {
		o.client = client
	}
	o.price, o.volume, o.last = price, o.filled+left, at
}

// apply applies a stored record of the order. name is the client order id in that record.
func (o *state) apply(r *record.Record, name names.Name) {
	o.seq = r.Seq
	switch r.Type {
	case record.TypeOrderInsert:
		b := r.OrderInsert()
		o.id, o.client, o.side, o.offset, o.kind, o.force = b.OrderID, name, pb.Side(b.Side), pb.Offset(b.Offset), pb.Kind(b.Kind), pb.TimeInForce(b.TimeInForce)
		o.price, o.volume, o.created, o.last, o.status = b.Price, b.Volume, r.Time, r.Time, statusNew
		o.trigger, o.triggerPrice = pb.Trigger(b.Trigger), b.TriggerPrice
	case record.TypeOrderTriggered:
		if b := r.OrderInsert(); b.Trigger != 0 { // otherwise the order is re-entered after a settlement
			o.price, o.offset, o.last, o.triggered = b.Price, pb.Offset(b.Offset), r.Time, r.Time
		}
	case record.TypeOrderAmend:
		b := r.OrderAmend()
		o.amended(name, b.Price, b.Volume, r.Time)
	case record.TypeOrderCancel:
		o.canceled(pb.CancelReason(r.OrderCancel().Reason), r.Time)
	case record.TypeTradeExecuted:
		b := r.TradeExecuted()
		o.traded(b.Price, b.Volume, r.Time)
	}
}

// average returns the average fill price: "0" if there are no fills, and "" if it is not known.
func (o *state) average() string {
	switch {
	case o.filled == 0:
		return "0"
	case o.priced != o.filled:
		return ""
	}
	return o.tick.FormatAverage(o.cost, o.filled)
}

// limit returns the limit price, "0" for a market order.
func (o *state) limit() string {
	if o.kind == pb.Kind_KIND_MARKET {
		return "0"
	}
	return o.tick.FormatPrice(o.price)
}

// write formats the order for a response.
func (o *state) write(in *instrument) object {
	out := object{
		"orderId": o.id, "clientOrderId": o.client.String(), "symbol": o.instrument, "status": o.status, "side": kinds.Side(o.side), "positionSide": "BOTH",
		"type": kinds.Type(o.kind, o.side, 0), "origType": kinds.Type(o.kind, o.side, 0), "timeInForce": kinds.Force(o.kind, o.force), "price": o.limit(),
		"origQty": decimalInt(o.volume), "executedQty": decimalInt(o.filled), "reduceOnly": o.reduceOnly(), "closePosition": false,
	}
	if average := o.average(); average != "" {
		out["avgPrice"] = average
		out["cumQuote"] = in.Worth(o.tick.FormatPrice(1), o.cost)
	}
	if o.created != 0 {
		out["time"] = o.created / 1e6
	}
	if o.last != 0 {
		out["updateTime"] = o.last / 1e6
	}
	return out
}

package fapi

import (
	"strconv"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
	"github.com/countinghouse/countinghouse/gateways/fapi/oneway"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
)

func decimalInt(n int64) string { return strconv.FormatInt(n, 10) }

// state is what is known of an order.
type state struct {
	orders.Order
	first   uint64 // the first client order id that the account's trader saw
	changed uint64 // the record that last changed price or volume, 0 if none was seen
	created int64  // Unix nanoseconds, 0 if not known
	// listed is the order's seq when it was first seen in the list of live orders. It is reset to 0 once the records up
	// to there have been read.
	listed uint64

	// A conditional order keeps these after it has triggered:
	trigger      pb.Trigger
	triggerPrice int64  // ticks
	triggered    int64  // Unix nanoseconds, 0 until it triggers
	rejected     bool   // it was refused when it triggered
	failure      string // why it ended at its trigger without entering the book, if it did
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

var statuses = map[string]string{
	orders.New: statusNew, orders.PartlyFilled: statusPartly, orders.Filled: statusFilled, orders.Canceled: statusCanceled, orders.Expired: statusExpired,
}

func (o *state) status() string {
	if o.rejected {
		return statusRejected
	}
	return statuses[o.Shown()]
}

func (o *state) side() pb.Side         { return pb.Side(o.Side) }
func (o *state) kind() pb.Kind         { return pb.Kind(o.Kind) }
func (o *state) force() pb.TimeInForce { return pb.TimeInForce(o.Force) }

func (o *state) reduceOnly() bool     { return o.Offset.Reduces() }
func (o *state) closesPosition() bool { return o.Offset == record.ClosePosition }

// unnamed and its id make up the client order id of an order that came without one over another protocol.
const unnamed = "countinghouse-order-"

// autoclose precedes unnamed for a forced close. Bots know a liquidation by it.
const autoclose = "autoclose-"

func (o *state) clientID() string {
	if o.Forced {
		return autoclose + unnamed + strconv.FormatUint(o.ID, 10)
	}
	if name := o.Name.String(); name != "" {
		return name
	}
	return unnamed + strconv.FormatUint(o.ID, 10)
}

// selfTradeMode names what happens when an order would trade with another one of its account.
func selfTradeMode(cancelOwn bool) string {
	if cancelOwn {
		return "EXPIRE_MAKER"
	}
	return "EXPIRE_TAKER"
}

func (o *state) selfTradeMode() string {
	return selfTradeMode(oneway.Urgent(pb.Offset(o.Offset), o.force(), o.trigger != 0))
}

// goodTill returns the last day of a GTD order in Unix milliseconds, 0 for an order without an end, and nil for a day order.
func (o *state) goodTill() *int64 {
	switch {
	case o.Force == record.GFD:
		return nil
	case o.Until == 0:
		return new(int64)
	}
	return new(prices.Date(o.Until))
}

// writeGoodTill adds goodTill, if it is known.
func (o *state) writeGoodTill(out object, key string) {
	if end := o.goodTill(); end != nil {
		out[key] = *end
	}
}

// stop returns the trigger price, "0" if there is none.
func (o *state) stop() string {
	if o.trigger == 0 {
		return "0"
	}
	return o.In.Ticks.FormatPrice(o.triggerPrice)
}

// blank returns the state of an order before its first record.
func blank(in *instrument) *state { return &state{Order: orders.Order{In: in}} }

// resting returns the state of an order that rests.
func resting(l *pb.LiveOrder, account uint64, in *instrument) *state {
	return &state{Order: *orders.Resting(l, account, in), listed: l.Seq, trigger: l.Trigger, triggerPrice: l.TriggerPrice}
}

// began merges in was, the order's history up to when it was first seen in the list of live orders.
func (o *state) began(was *state) {
	o.Cost, o.Priced, o.created, o.Last, o.listed = o.Cost+was.Cost, o.Priced+was.Priced, was.created, max(o.Last, was.Last), 0
	o.Busted, o.BustedCost = o.Busted+was.Busted, o.BustedCost+was.BustedCost
	if was.trigger != 0 { // the list omits the trigger once the order rests
		o.trigger, o.triggerPrice, o.triggered = was.trigger, was.triggerPrice, max(o.triggered, was.triggered)
	}
}

// carried reports whether a record carries an order over a settlement. To clients, the order never leaves the book.
func carried(r *record.Record) bool {
	return r.Type == record.TypeOrderCancel && r.OrderCancel().Reason == record.CancelCarried || r.Type == record.TypeOrderTriggered && r.OrderInsert().Trigger == 0
}

// apply applies a record of the order, and notes what only this API shows. name is the client order id in the record.
func (o *state) apply(r *record.Record, name names.Name) {
	if carried(r) || r.Type == record.TypeOrderNamed {
		o.Seq = r.Seq
		return
	}
	if r.Type == record.TypeOrderCancel { // clients know the order by its own id, not by the cancel's
		name = names.Name{}
	}
	force := o.Force
	o.Apply(r, name)
	switch r.Type {
	case record.TypeOrderInsert:
		o.created, o.trigger, o.triggerPrice = r.Time, pb.Trigger(o.Trigger), o.Stop
	case record.TypeOrderTriggered:
		o.triggered, o.Force = r.Time, force
		if b := r.OrderInsert(); o.trigger == 0 { // the order's first record was trimmed
			o.trigger, o.triggerPrice = pb.Trigger(b.Trigger), b.TriggerPrice
		}
	case record.TypeOrderAmend:
		o.changed = r.Seq
	case record.TypeOrderCancel:
		why := r.OrderCancel().Reason
		o.rejected = o.waits() && why > record.CancelOwn && why != record.CancelStopped && why != record.CancelCountdown && why != record.CancelReduceOnly && why != record.CancelByOperator
		if o.rejected || o.waits() && why == record.CancelReduceOnly {
			o.failure = why.String()
		}
	}
}

// recordOf returns an event as a record, with the fields that make an order's state.
func recordOf(e *pb.Execution) *record.Record {
	r := &record.Record{Header: record.Header{Seq: e.Seq, Time: e.Time}}
	switch o := e.Order; e.Kind {
	case pb.ExecutionKind_EXECUTION_KIND_ACCEPTED, pb.ExecutionKind_EXECUTION_KIND_TRIGGERED:
		if r.Type = record.TypeOrderInsert; e.Kind == pb.ExecutionKind_EXECUTION_KIND_TRIGGERED {
			r.Type = record.TypeOrderTriggered
		}
		b := r.OrderInsert()
		b.ValidUntil = o.ValidUntil
		b.OrderID, b.Account, b.Side, b.Offset, b.Price, b.Volume = o.OrderId, o.Account, record.Side(o.Side), record.Offset(o.Offset), o.Price, o.Volume
		b.Kind, b.TimeInForce, b.Trigger, b.TriggerPrice = max(record.Kind(o.Kind), record.Limit), record.TimeInForce(o.TimeInForce), record.Trigger(o.Trigger), o.TriggerPrice
	case pb.ExecutionKind_EXECUTION_KIND_AMENDED:
		r.Type, r.OrderAmend().Price, r.OrderAmend().Volume = record.TypeOrderAmend, o.Price, o.Volume
	case pb.ExecutionKind_EXECUTION_KIND_CANCELED:
		r.Type, r.OrderCancel().Reason = record.TypeOrderCancel, record.CancelReason(o.CancelReason)
	case pb.ExecutionKind_EXECUTION_KIND_TRADE:
		r.Type, r.TradeExecuted().Price, r.TradeExecuted().Volume = record.TypeTradeExecuted, e.Price, e.Volume
	case pb.ExecutionKind_EXECUTION_KIND_BUSTED:
		r.Type, r.TradeExecuted().Price, r.TradeExecuted().Volume = record.TypeTradeBusted, e.Price, e.Volume
	}
	return r
}

// priced reports whether the prices of all fills are known.
func (o *state) priced() bool { return o.Priced == o.Filled }

// turnover returns the value of the fills that stand. REQUIRES: priced.
func (o *state) turnover(in *instrument) string { return in.Worth(in.Tick, o.Cost-o.BustedCost) }

// average returns the average fill price, "0" if there are no fills. REQUIRES: priced.
func (o *state) average() string {
	if o.Traded() == 0 {
		return "0"
	}
	return o.In.Ticks.FormatAverage(o.Cost-o.BustedCost, o.Traded())
}

// limit returns the limit price, "0" for a market order.
func (o *state) limit() string {
	if !o.Kind.Priced() {
		return "0"
	}
	return o.In.Ticks.FormatPrice(o.Price)
}

// write formats the order for a response.
func (o *state) write(in *instrument) object {
	out := object{
		"orderId": o.ID, "clientOrderId": o.clientID(), "symbol": o.In.Name, "status": o.status(), "side": kinds.Side(o.side()), "positionSide": "BOTH",
		"type": kinds.Type(o.kind(), o.side(), 0), "origType": kinds.Type(o.kind(), o.side(), o.trigger), "timeInForce": kinds.Force(o.kind(), o.force()), "price": o.limit(),
		"origQty": decimalInt(o.Volume), "executedQty": decimalInt(o.Traded()), "reduceOnly": o.reduceOnly(), "closePosition": o.closesPosition(),
		"cumQty": decimalInt(o.Traded()), "pair": o.In.Name,
		"stopPrice": o.stop(), "workingType": "CONTRACT_PRICE", "priceProtect": false, "priceMatch": "NONE", "selfTradePreventionMode": o.selfTradeMode(),
	}
	o.writeGoodTill(out, "goodTillDate")
	if o.priced() {
		out["avgPrice"], out["cumQuote"] = o.average(), o.turnover(in)
	}
	o.writeTimes(out, "time")
	return out
}

// writeTimes adds those of the order's times that are known. created is the key of the first.
func (o *state) writeTimes(out object, created string) {
	if o.created != 0 {
		out[created] = o.created / 1e6
	}
	if o.Last != 0 {
		out["updateTime"] = o.Last / 1e6
	}
}

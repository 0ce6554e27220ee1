package fapi

import (
	"math"
	"slices"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
)

// To clients, a stop order is a conditional order with its own id, which creates a second order when it triggers. Here
// they are one order, and both ids are the same.

// conditional adapts a handler for ordinary orders to conditional orders.
func conditional(answer func(*Server, *request) (any, error)) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (any, error) {
		r.conditional = true
		r.Values["orderId"], r.Values["origClientOrderId"], r.Values["newClientOrderId"] = r.Values["algoId"], r.Values["clientAlgoId"], r.Values["clientAlgoId"]
		return answer(s, r)
	}
}

// trigger sets an order's trigger from the request. It returns the type that the order has once triggered.
func (r *request) trigger(o *pb.SubmitRequest) (then string, err error) {
	if r.Values["algoType"] != "CONDITIONAL" {
		return "", errcode.Fail(errcode.Invalid, "algoType: %.20q: use CONDITIONAL", r.Values["algoType"])
	}
	if of := r.Values["workingType"]; of != "" && of != "CONTRACT_PRICE" {
		return "", errcode.Fail(errcode.Invalid, "workingType: %.20q: use CONTRACT_PRICE: only the last price triggers orders", of)
	}
	then, o.Trigger, _ = kinds.Conditional(r.Values["type"], o.Side)
	if then == "" {
		return "", errcode.Fail(errcode.OrderType, "Invalid orderType: %.30q: use STOP, STOP_MARKET, TAKE_PROFIT or TAKE_PROFIT_MARKET", r.Values["type"])
	}
	o.TriggerPrice, err = r.Text("triggerPrice")
	return then, err
}

// waits reports whether the order is conditional and has not triggered. It may have been cancelled.
func (o *state) waits() bool { return o.trigger != 0 && o.triggered == 0 }

// phase returns the status of a conditional order.
func (o *state) phase() string {
	switch {
	case o.waits():
		return o.status()
	case o.Done():
		return "FINISHED"
	}
	return "TRIGGERED"
}

// writeConditional is write for a conditional order.
func (o *state) writeConditional() object {
	out := object{
		"algoId": o.ID, "clientAlgoId": o.Name.String(), "algoType": "CONDITIONAL", "orderType": kinds.Type(o.kind(), o.side(), o.trigger), "symbol": o.In.Name,
		"side": kinds.Side(o.side()), "positionSide": "BOTH", "timeInForce": kinds.Force(o.kind(), o.force()), "quantity": decimalInt(o.Volume), "algoStatus": o.phase(),
		"triggerPrice": o.In.Ticks.FormatPrice(o.triggerPrice), "price": o.limit(), "workingType": "CONTRACT_PRICE", "closePosition": false, "triggerTime": o.triggered / 1e6,
		"reduceOnly": o.reduceOnly(),
	}
	if !o.waits() {
		out["actualOrderId"] = o.ID
	}
	if o.created != 0 {
		out["createTime"], out["updateTime"] = o.created/1e6, o.Last/1e6
	}
	return out
}

func (s *Server) conditionalOrder(r *request) (any, error) {
	o, in, err := s.named(r)
	if err == nil && o.trigger == 0 { // a triggered order is in the list of live orders without its trigger
		o, err = s.stored(r, r.holder.Account, in, o.ID, math.MaxUint64)
	}
	if err == nil && (o == nil || o.trigger == 0) {
		err = errcode.Fail(errcode.NoOrder, "Order does not exist.")
	}
	if err != nil {
		return nil, err
	}
	if o, err = s.told(r, o); err != nil {
		return nil, err
	}
	return o.writeConditional(), nil
}

func (s *Server) cancelConditional(r *request) (any, error) {
	if o, _, err := s.named(r); err == nil && !o.waits() {
		return nil, errcode.Fail(errcode.CancelRefused, "Unknown order sent: it was triggered, and has the orderId %d", o.ID)
	}
	out, err := s.cancel(r)
	if err != nil {
		return nil, err
	}
	return object{"algoId": out.(object)["orderId"], "clientAlgoId": out.(object)["clientOrderId"], "code": "200", "msg": "success"}, nil
}

// cancelOnly cancels an account's orders in an instrument: the untriggered conditional ones if waiting, else the rest.
func (s *Server) cancelOnly(r *request, instrument string, waiting bool) error {
	live, err := s.liveOrders(r, r.holder.Account, instrument)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(live, func(o *state) bool { return o.waits() != waiting }) {
		_, err := s.entry.CancelAll(r, &pb.CancelAllRequest{Account: r.holder.Account, Instrument: instrument})
		return err
	}
	for _, o := range live {
		if o.waits() != waiting {
			continue
		}
		got, err := s.entry.Cancel(r, &pb.CancelRequest{Instrument: o.In.Name, Account: r.holder.Account, OrderId: o.ID})
		if err != nil {
			return err
		}
		if why := got.RejectReason; why != "" && why != "order-done" {
			return changeRefused(got)
		}
	}
	return nil
}

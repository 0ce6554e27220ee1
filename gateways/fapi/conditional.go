package fapi

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
	"github.com/countinghouse/countinghouse/gateways/listed"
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
	case o.waits(), o.Done() && o.Traded() == 0: // clients take FINISHED for filled
		return o.status()
	case o.Done():
		return "FINISHED"
	}
	return "TRIGGERED"
}

// writeConditional is write for a conditional order.
func (o *state) writeConditional() object {
	out := object{
		"algoId": o.ID, "clientAlgoId": o.clientID(), "algoType": "CONDITIONAL", "orderType": kinds.Type(o.kind(), o.side(), o.trigger), "symbol": o.In.Name,
		"side": kinds.Side(o.side()), "positionSide": "BOTH", "timeInForce": kinds.Force(o.kind(), o.force()), "quantity": o.conditionalLots(), "algoStatus": o.phase(),
		"triggerPrice": o.In.Ticks.FormatPrice(o.triggerPrice), "price": o.limit(), "workingType": "CONTRACT_PRICE", "closePosition": o.closesPosition(), "triggerTime": o.triggerTime(),
		"reduceOnly": o.reduceOnly(), "priceProtect": false, "priceMatch": "NONE", "selfTradePreventionMode": o.selfTradeMode(), "icebergQuantity": nil,
		"actualOrderId": o.actualID(),
	}
	if o.priced() {
		out["actualPrice"] = o.average()
	}
	o.writeGoodTill(out, "goodTillDate")
	o.writeTimes(out, "createTime")
	return out
}

// triggerTime returns when the trigger price was reached, in Unix milliseconds, or 0.
func (o *state) triggerTime() int64 {
	if o.failure != "" {
		return o.Last / 1e6
	}
	return o.triggered / 1e6
}

// actualID returns the id of the order that a conditional order has become, "" until it triggers.
func (o *state) actualID() string {
	if o.waits() {
		return ""
	}
	return strconv.FormatUint(o.ID, 10)
}

// conditionalLots returns the quantity as it was sent: none if the order closes the whole position.
func (o *state) conditionalLots() string {
	if o.closesPosition() {
		return "0"
	}
	return decimalInt(o.Volume)
}

// searchedMax bounds the instruments whose shards are searched for a call without a symbol.
const searchedMax = 200

var errWhichSymbol = errcode.Fail(errcode.Missing, "symbol: is required here, because more than %d instruments would have to be searched", searchedMax)

// symbolOf returns the instrument of an order, by its id or by its client order id if that is not 0.
func (s *Server) symbolOf(r *request, id, client uint64, why purpose) (string, error) {
	t, err := s.trader(r, r.holder.Account)
	if err != nil {
		return "", err
	}
	if o, _ := t.find(id, client); o != nil {
		return o.In.Name, nil
	}
	if client != 0 {
		got, err := s.entry.OrderStatus(r, &pb.OrderStatusRequest{Account: t.account, ClientOrderId: client})
		if status.Code(err) != codes.NotFound {
			return got.GetInstrument(), err
		}
		id = t.idOf(client)
		if id == 0 && why == toShow && isForgotten(err) {
			return s.storedSymbol(r, func(in *instrument) (bool, error) {
				id, err := s.storedID(r, t.account, in, client)
				return id != 0, err
			})
		}
		if id == 0 {
			return "", errNoOrder
		}
	}
	live, err := s.entry.LiveOrders(r, &pb.LiveOrdersRequest{Account: t.account, AfterOrderId: id - 1, Limit: 1, Current: true})
	if err != nil {
		return "", err
	}
	if len(live.Orders) > 0 && live.Orders[0].OrderId == id { // its event is on the way
		return live.Orders[0].Instrument, nil
	}
	if why == toChange {
		return "", errNoOrder
	}
	return s.storedSymbol(r, func(in *instrument) (bool, error) {
		o, err := s.stored(r, t.account, in, id, math.MaxUint64)
		return o != nil, err
	})
}

// storedSymbol searches the shards for the instrument of a finished order.
func (s *Server) storedSymbol(r *request, has func(*instrument) (bool, error)) (string, error) {
	all, err := s.listed.Known(r, listed.UnknownAgeMax)
	if err != nil {
		return "", err
	}
	if len(all.All) > searchedMax {
		return "", errWhichSymbol
	}
	missing := error(errNoOrder)
	for _, in := range all.All {
		switch found, err := has(in); {
		case errors.Is(err, errOrderTrimmed), errors.Is(err, errNameTooOld):
			missing = err
		case found, err != nil:
			return in.Name, err
		}
	}
	return "", missing
}

func (s *Server) conditionalOrder(r *request) (any, error) {
	o, _, err := s.named(r)
	if err == nil {
		o, err = s.told(r, o) // a triggered order is in the list of live orders without its trigger
	}
	switch {
	case err != nil:
		return nil, err
	case o.trigger != 0:
		return o.writeConditional(), nil
	case o.created == 0 && s.options.Storage != nil:
		return nil, errOrderTrimmed
	}
	return nil, errNoOrder
}

func (s *Server) cancelConditional(r *request) (any, error) {
	if o, _, err := s.namedFor(r, toChange); err == nil && !o.waits() {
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
		if o.waits() != waiting || o.Forced {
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

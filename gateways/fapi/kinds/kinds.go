// Package kinds converts between the API's order types and the exchange's.
package kinds

import pb "github.com/countinghouse/countinghouse/exchange/exchangepb"

// limits are the times in force of limit orders.
var limits = map[string]struct {
	kind  pb.Kind
	force pb.TimeInForce
}{
	"":    {pb.Kind_KIND_LIMIT, pb.TimeInForce_TIME_IN_FORCE_GTC},
	"GTC": {pb.Kind_KIND_LIMIT, pb.TimeInForce_TIME_IN_FORCE_GTC},
	"IOC": {pb.Kind_KIND_LIMIT, pb.TimeInForce_TIME_IN_FORCE_IOC},
	"FOK": {pb.Kind_KIND_LIMIT, pb.TimeInForce_TIME_IN_FORCE_FOK},
	"GTX": {pb.Kind_KIND_POST_ONLY, pb.TimeInForce_TIME_IN_FORCE_GTC},
}

// Limit returns the exchange's kind and time in force for a limit order with the API's timeInForce.
func Limit(timeInForce string) (kind pb.Kind, force pb.TimeInForce, known bool) {
	l, known := limits[timeInForce]
	return l.kind, l.force, known
}

// conditional maps conditional order types to their type once triggered. A take-profit order triggers when the price
// moves in its favour, a stop order when the price moves against it.
var conditional = map[string]struct {
	then   string
	profit bool
}{
	"STOP": {"LIMIT", false}, "STOP_MARKET": {"MARKET", false}, "TAKE_PROFIT": {"LIMIT", true}, "TAKE_PROFIT_MARKET": {"MARKET", true},
}

// Conditional returns the trigger direction of a conditional order type, and its type once triggered.
func Conditional(name string, side pb.Side) (then string, trigger pb.Trigger, known bool) {
	c, known := conditional[name]
	if (side == pb.Side_SIDE_BUY) != c.profit {
		return c.then, pb.Trigger_TRIGGER_RISE, known
	}
	return c.then, pb.Trigger_TRIGGER_FALL, known
}

// Type returns the API's type of an order. trigger is 0 unless the order is conditional.
func Type(k pb.Kind, side pb.Side, trigger pb.Trigger) string {
	then := "LIMIT"
	if k == pb.Kind_KIND_MARKET {
		then = "MARKET"
	}
	for name := range conditional {
		if t, of, _ := Conditional(name, side); t == then && of == trigger {
			return name
		}
	}
	return then
}

// Side returns BUY or SELL.
func Side(s pb.Side) string {
	if s == pb.Side_SIDE_SELL {
		return "SELL"
	}
	return "BUY"
}

// forces has the API's names of the times in force. The API has no name for a day order, so it gets GFD.
var forces = map[pb.TimeInForce]string{
	pb.TimeInForce_TIME_IN_FORCE_GFD: "GFD", pb.TimeInForce_TIME_IN_FORCE_IOC: "IOC", pb.TimeInForce_TIME_IN_FORCE_FOK: "FOK",
	pb.TimeInForce_TIME_IN_FORCE_GTC: "GTC", pb.TimeInForce_TIME_IN_FORCE_GTD: "GTD",
}

// Force returns the time in force. A post-only order has GTX, however long it rests.
func Force(k pb.Kind, f pb.TimeInForce) string {
	if k == pb.Kind_KIND_POST_ONLY {
		return "GTX"
	}
	return forces[f]
}

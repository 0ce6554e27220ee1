// Package kinds converts between the API's order types and the exchange's.
package kinds

import (
	"cmp"
	"maps"
	"slices"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// spellings has the API's type of each kind, and the timeInForce that sets it apart within that type, if any.
var spellings = map[pb.Kind]struct{ name, force string }{
	pb.Kind_KIND_LIMIT:     {"LIMIT", ""},
	pb.Kind_KIND_MARKET:    {"MARKET", ""},
	pb.Kind_KIND_POST_ONLY: {"LIMIT", "GTX"},
}

// accepted has the times in force that an order of any type may ask for.
var accepted = map[string]pb.TimeInForce{
	"": pb.TimeInForce_TIME_IN_FORCE_GTC, "GTC": pb.TimeInForce_TIME_IN_FORCE_GTC,
	"IOC": pb.TimeInForce_TIME_IN_FORCE_IOC, "FOK": pb.TimeInForce_TIME_IN_FORCE_FOK,
}

// Parse returns the exchange's kind and time in force for the API's type and timeInForce. The default is GTC, also for
// a kind that cannot rest, where it suits only an order that waits for a trigger.
func Parse(name, timeInForce string) (kind pb.Kind, force pb.TimeInForce, known bool) {
	force, general := accepted[timeInForce]
	if general {
		timeInForce = ""
	}
	for kind, s := range spellings {
		if s.name == name && s.force == timeInForce {
			return kind, cmp.Or(force, pb.TimeInForce_TIME_IN_FORCE_GTC), true
		}
	}
	return 0, 0, false
}

// Limit is Parse for the type LIMIT.
func Limit(timeInForce string) (kind pb.Kind, force pb.TimeInForce, known bool) {
	return Parse("LIMIT", timeInForce)
}

// Types returns all order types, including the conditional ones, in alphabetical order.
func Types() []string {
	names := slices.Collect(maps.Keys(conditional))
	for _, s := range spellings {
		names = append(names, s.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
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

// Type returns the API's type of an order, or UNKNOWN for a kind of a newer exchange. trigger is 0 unless the order is
// conditional.
func Type(k pb.Kind, side pb.Side, trigger pb.Trigger) string {
	then := cmp.Or(spellings[cmp.Or(k, pb.Kind_KIND_LIMIT)].name, "UNKNOWN") // the exchange's protocol leaves KIND_LIMIT out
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

// forces has the API's names of the times in force. The API has no name for a day order, and clients refuse
// unknown names. It is a GTD order whose date is not known, because only its settlement ends a trading day.
var forces = map[pb.TimeInForce]string{
	pb.TimeInForce_TIME_IN_FORCE_GFD: "GTD", pb.TimeInForce_TIME_IN_FORCE_IOC: "IOC", pb.TimeInForce_TIME_IN_FORCE_FOK: "FOK",
	pb.TimeInForce_TIME_IN_FORCE_GTC: "GTC", pb.TimeInForce_TIME_IN_FORCE_GTD: "GTD",
}

// Force returns the time in force. A post-only order has GTX, however long it rests.
func Force(k pb.Kind, f pb.TimeInForce) string {
	return cmp.Or(spellings[k].force, forces[f])
}

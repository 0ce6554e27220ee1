package fapi

import (
	"cmp"
	"strings"
	"unicode/utf8"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
	"github.com/countinghouse/countinghouse/gateways/fapi/oneway"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

func (r *request) side() (pb.Side, error) {
	switch r.Values["side"] {
	case "BUY":
		return pb.Side_SIDE_BUY, nil
	case "SELL":
		return pb.Side_SIDE_SELL, nil
	}
	return 0, errcode.Fail(errcode.Side, "Invalid side: %.20q: use BUY or SELL", r.Values["side"])
}

// clientID returns the numeric client order id of a new order. If the client gave none, the id is a hash of the signed
// request. So the gateway can resend the order safely, and the exchange rejects a replay through any gateway.
func (r *request) clientID() (uint64, error) {
	text := r.Values["newClientOrderId"]
	if len(text) > record.OrderNameMax || !utf8.ValidString(text) {
		return 0, errcode.Fail(errcode.ClientID, "newClientOrderId: use at most %d bytes in UTF-8", record.OrderNameMax)
	}
	if strings.HasPrefix(strings.TrimPrefix(text, autoclose), unnamed) {
		return 0, errcode.Fail(errcode.ClientID, "newClientOrderId: ids that begin with %s are the gateway's", unnamed)
	}
	number, _ := clientid.Of(cmp.Or(text, r.apiKey+" "+r.signed))
	return number, nil
}

// newOrder parses an order.
func (r *request) newOrder(in *instrument) (o *pb.SubmitRequest, err error) {
	o = &pb.SubmitRequest{Instrument: in.Name, Account: r.holder.Account, Price: r.Values["price"], ClientOrderText: r.Values["newClientOrderId"]}
	if o.Side, err = r.side(); err != nil {
		return nil, err
	}
	if err := r.options(); err != nil {
		return nil, err
	}
	if err := r.kind(o); err != nil {
		return nil, err
	}
	if err := oneway.SetOffset(o, r.Values); err != nil {
		return nil, err
	}
	if o.Volume, err = r.volume(o); err != nil {
		return nil, err
	}
	if mode, has := r.Values["selfTradePreventionMode"], selfTradeMode(o.CancelOwn); mode != "" && mode != has {
		return nil, errcode.Fail(errcode.Invalid, "selfTradePreventionMode: %.20q: such an order always has %s", mode, has)
	}
	o.ClientOrderId, err = r.clientID()
	return o, err
}

// fixedOptions are the options of orders that can have one value only.
var fixedOptions = []struct{ name, value, why string }{
	{"priceProtect", "false", "nothing holds a trigger back"},
	{"priceMatch", "NONE", "an order must name its price"},
}

// options refuses options that the exchange would not honour.
func (r *request) options() error {
	if by := strings.ToUpper(r.Values["workingType"]); by != "" && by != "CONTRACT_PRICE" && by != "MARK_PRICE" {
		return errcode.Fail(errcode.Invalid, "workingType: %.20q: use CONTRACT_PRICE or MARK_PRICE: both are the last price", by)
	}
	for _, o := range fixedOptions {
		if value := r.Values[o.name]; value != "" && !strings.EqualFold(value, o.value) {
			return errcode.Fail(errcode.Invalid, "%s: %.20q: use %s: %s", o.name, value, o.value, o.why)
		}
	}
	return r.OneOf("newOrderRespType", "ACK", "RESULT", "FULL") // the answer has the result in any case
}

// kind sets an order's trigger, kind and time in force.
func (r *request) kind(o *pb.SubmitRequest) (err error) {
	name, force := r.Values["type"], r.Values["timeInForce"]
	if r.conditional {
		if name, err = r.trigger(o); err != nil {
			return err
		}
	}
	if force == "GTE_GTC" {
		return errcode.Fail(errcode.TimeInForce, "Invalid timeInForce: GTE_GTC: a stop does not end with its position: use GTC, and cancel it yourself")
	}
	var known bool
	if o.Kind, o.TimeInForce, known = kinds.Parse(name, ""); !known {
		return errcode.Fail(errcode.OrderType, "Invalid orderType: %.30q: use %s", name, strings.Join(kinds.Types(), ", "))
	}
	if record.Kind(o.Kind).Priced() {
		if o.Kind, o.TimeInForce, known = kinds.Parse(name, force); !known {
			return errcode.Fail(errcode.TimeInForce, "Invalid timeInForce: %.20q: use GTC, IOC, FOK or GTX", force)
		}
		_, err := r.Text("price")
		return err
	}
	if !r.conditional && !record.Kind(o.Kind).Rests() { // GTC applies while an order waits for its trigger
		o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC
	}
	if o.Price != "" || force != "" && force != kinds.Force(o.Kind, o.TimeInForce) {
		return errcode.Fail(errcode.NotNeeded, "price, timeInForce: this market order has no price, and is always %s", kinds.Force(o.Kind, o.TimeInForce))
	}
	return nil
}

// volume returns an order's lots, 0 if it closes the whole position.
func (r *request) volume(o *pb.SubmitRequest) (int64, error) {
	switch {
	case o.Offset != pb.Offset_OFFSET_CLOSE_POSITION:
		return r.Lots("quantity")
	case !r.conditional || record.Kind(o.Kind).Priced():
		return 0, errcode.Fail(errcode.ClosePosition, "closePosition: use it with STOP_MARKET or TAKE_PROFIT_MARKET")
	case strings.Trim(r.Values["quantity"], "0.") != "":
		return 0, errcode.Fail(errcode.VolumeNotZero, "Quantity must be zero with closePosition equals true")
	}
	return 0, nil
}

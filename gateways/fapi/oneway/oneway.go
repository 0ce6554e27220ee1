// Package oneway presents an account's long and short lots as the single net position that clients expect.
//
// The net position is long lots minus short lots. Buying a lot raises it by one, whether that opens a long lot or
// closes a short one, so it is right whatever offset an order gets. An account holds lots on both sides only if other
// orders had reserved the lots that a net order could have closed, or if its orders set positionSide.
package oneway

import (
	"math/big"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/decimal"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/params"
)

// Held is what an account holds in one instrument. The zero value is nothing.
type Held struct{ *pb.Position }

// Of returns what an account holds in an instrument. a may be nil.
func Of(a *pb.AccountResponse, instrument string) Held {
	for _, p := range a.GetPositions() {
		if p.Instrument == instrument {
			return Held{p}
		}
	}
	return Held{}
}

func (h Held) long() int64  { return h.GetLongToday() + h.GetLongHistory() }
func (h Held) short() int64 { return h.GetShortToday() + h.GetShortHistory() }

// Empty reports whether there are no lots on either side.
func (h Held) Empty() bool { return h.long()+h.short() == 0 }

// Net returns the position: lots above zero for a long one, below for a short one.
func (h Held) Net() int64 { return h.long() - h.short() }

// Entry returns the entry price as a decimal, "0" without a position. It is the average price of the lots, adjusted for
// the profit or loss that is locked in by lots held on both sides.
func (h Held) Entry() string {
	switch net := h.Net(); {
	case net == 0:
		return "0"
	case h.short() == 0:
		return h.LongPrice
	case h.long() == 0:
		return h.ShortPrice
	default:
		cost := func(price string, lots int64) *big.Rat {
			return new(big.Rat).Mul(decimal.Read(price), new(big.Rat).SetInt64(lots))
		}
		sum := cost(h.LongPrice, h.long())
		return decimal.Write(sum.Quo(sum.Sub(sum, cost(h.ShortPrice, h.short())), new(big.Rat).SetInt64(net)))
	}
}

// Free returns the lots that an order of this side can close.
func (h Held) Free(side pb.Side) int64 {
	if side == pb.Side_SIDE_SELL {
		return h.GetLongFree()
	}
	return h.GetShortFree()
}

// Closable is like Free, but includes the lots that other closing orders have reserved.
func (h Held) Closable(side pb.Side) int64 {
	if side == pb.Side_SIDE_SELL {
		return h.long()
	}
	return h.short()
}

// Reducible returns how many lots an order of this side can take off the net position. The result is capped at free.
func (h Held) Reducible(side pb.Side, free int64) int64 {
	net := h.Net()
	if side == pb.Side_SIDE_BUY {
		net = -net
	}
	return max(0, min(net, free))
}

// Offset sets whether the order opens or closes. It calls held only if the account's position matters. An urgent closing order,
// such as a stop loss, takes its lots from the account's resting closing orders.
func Offset(o *pb.SubmitRequest, v params.Values, held func() (Held, error)) error {
	reduceOnly, err := v.Bool("reduceOnly")
	if err != nil {
		return err
	}
	waits, side := o.TriggerPrice != "", v["positionSide"]
	now := o.TimeInForce == pb.TimeInForce_TIME_IN_FORCE_IOC || o.TimeInForce == pb.TimeInForce_TIME_IN_FORCE_FOK
	switch side {
	case "", "BOTH":
		if o.Offset = pb.Offset_OFFSET_NET; !reduceOnly && !waits {
			return nil
		}
		h, err := held()
		if err != nil {
			return err
		}
		free := h.Free(o.Side)
		takes := waits || now
		if takes {
			free = h.Closable(o.Side)
		}
		if most := h.Reducible(o.Side, free); reduceOnly && o.Volume > most {
			return errcode.Fail(errcode.OrderRefused, "ReduceOnly Order is rejected: it can reduce the position by %d lots at most", most)
		}
		if free >= o.Volume {
			o.Offset, o.CancelOwn = pb.Offset_OFFSET_CLOSE_ANY, takes
		}
		return nil
	case "LONG", "SHORT": // clients in hedge mode name the side themselves
		if reduceOnly {
			return errcode.Fail(errcode.NotNeeded, "reduceOnly: positionSide %s and side say already whether the order opens", side)
		}
		if o.Offset = pb.Offset_OFFSET_OPEN; (o.Side == pb.Side_SIDE_BUY) != (side == "LONG") {
			o.Offset, o.CancelOwn = pb.Offset_OFFSET_CLOSE_ANY, waits || now
		}
		return nil
	}
	return errcode.Fail(errcode.Invalid, "positionSide: %.20q: use BOTH, LONG or SHORT", side)
}

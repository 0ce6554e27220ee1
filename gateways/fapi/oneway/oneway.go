// Package oneway presents an account's long and short lots as the single net position that clients expect.
//
// The net position is long lots minus short lots. Buying a lot raises it by one, whether that opens a long lot or
// closes a short one, so it is right whatever offset an order gets. An account holds lots on both sides only if other
// orders had reserved the lots that a net order could have closed, or if its orders set positionSide.
package oneway

import (
	"cmp"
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

// SetOffset sets whether the order opens or closes, from reduceOnly, closePosition and positionSide.
func SetOffset(o *pb.SubmitRequest, v params.Values) error {
	reduceOnly, err := v.Bool("reduceOnly")
	if err != nil {
		return err
	}
	whole, err := v.Bool("closePosition")
	if err != nil {
		return err
	}
	side := cmp.Or(v["positionSide"], "BOTH")
	switch both := side == "BOTH"; {
	case both && whole:
		o.Offset = pb.Offset_OFFSET_CLOSE_POSITION
	case both && reduceOnly:
		o.Offset = pb.Offset_OFFSET_REDUCE
	case both:
		o.Offset = pb.Offset_OFFSET_NET
	case side != "LONG" && side != "SHORT":
		return errcode.Fail(errcode.PositionSide, "positionSide: %.20q: use BOTH, LONG or SHORT", side)
	case reduceOnly || whole:
		return errcode.Fail(errcode.NotNeeded, "reduceOnly, closePosition: they concern the net position: leave out positionSide %s", side)
	case (o.Side == pb.Side_SIDE_BUY) == (side == "LONG"):
		o.Offset = pb.Offset_OFFSET_OPEN
	default:
		o.Offset = pb.Offset_OFFSET_CLOSE_ANY
	}
	o.CancelOwn = Urgent(o.Offset, o.TimeInForce, o.TriggerPrice != "")
	return nil
}

// Urgent reports whether an order cancels the account's own orders that are in its way. A closing order does if it is
// a stop or cannot rest.
func Urgent(offset pb.Offset, force pb.TimeInForce, stop bool) bool {
	closes := offset != pb.Offset_OFFSET_OPEN && offset != pb.Offset_OFFSET_NET
	return closes && (stop || force == pb.TimeInForce_TIME_IN_FORCE_IOC || force == pb.TimeInForce_TIME_IN_FORCE_FOK)
}

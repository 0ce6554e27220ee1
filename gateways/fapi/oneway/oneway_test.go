package oneway

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/params"
)

func TestHeld(t *testing.T) {
	const buy, sell = pb.Side_SIDE_BUY, pb.Side_SIDE_SELL
	a := &pb.AccountResponse{Positions: []*pb.Position{
		{Instrument: "long", LongToday: 2, LongHistory: 3, LongFree: 4, LongPrice: "10.0"},
		{Instrument: "both", LongToday: 2, LongFree: 2, ShortToday: 5, ShortFree: 5, LongPrice: "10.0", ShortPrice: "11.0"},
		{Instrument: "even", LongToday: 2, LongFree: 2, ShortToday: 2, ShortFree: 2, LongPrice: "10.0", ShortPrice: "11.0"},
	}}
	for _, c := range []struct {
		instrument  string
		net         int64
		entry       string
		buys, sells int64 // that reduce it
	}{
		{"long", 5, "10.0", 0, 4},
		{"both", -3, "11.666666666667", 3, 0}, // (5 × 11 − 2 × 10) / 3
		{"even", 0, "0", 0, 0},
		{"none", 0, "0", 0, 0},
	} {
		h := Of(a, c.instrument)
		if h.Net() != c.net || h.Entry() != c.entry || h.Reducible(buy, h.Free(buy)) != c.buys || h.Reducible(sell, h.Free(sell)) != c.sells {
			t.Errorf("%s: %d at %s, reduced by %d bought and %d sold; want %+v", c.instrument, h.Net(), h.Entry(), h.Reducible(buy, h.Free(buy)), h.Reducible(sell, h.Free(sell)), c)
		}
	}
	stop := &pb.SubmitRequest{Instrument: "long", Side: sell, Volume: 5, TriggerPrice: "9"}
	if err := SetOffset(stop, params.Values{"reduceOnly": "true"}); err != nil || stop.Offset != pb.Offset_OFFSET_REDUCE || !stop.CancelOwn {
		t.Errorf("an order that stops the loss of lots that another one is to close: %v, %v", stop, err)
	}
}

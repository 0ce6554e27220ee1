package fapi

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/oneway"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

func TestCloseOutPrice(t *testing.T) {
	in, err := listed.Read(&pb.Instrument{Tick: "0.2", TickValueDecimal: "60.00", LowerLimit: 1}, "CNY")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		held  *pb.Position
		spare int64
		want  string
	}{
		{&pb.Position{LongToday: 2, LongPrice: "4000"}, 60_000_00, "3900.0"},
		{&pb.Position{LongToday: 2, LongPrice: "4000", Floating: -6_000_00}, 54_000_00, "3900.0"},
		{&pb.Position{ShortHistory: 1, ShortPrice: "4000"}, 60_000_00, "4200.0"},
		{&pb.Position{LongToday: 1, LongPrice: "4000"}, 1 << 40, "0.2"},
		{nil, 1, "0"},
	} {
		if got := closeOutPrice(in, oneway.Held{Position: c.held}, c.spare); got != c.want {
			t.Errorf("%v with %d to spare: %s, want %s", c.held, c.spare, got, c.want)
		}
	}
}

package fapi

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

func TestANewGatewayLeavesOutBustedTrades(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.submit(1, pb.Side_SIDE_BUY, "3921.4", 5, "rests")
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "a")
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 2, "b")
	w.Bust(t, 0)
	s, r := f.server(), &request{Context: t.Context(), holder: everybody{}.Holder("1")}
	in, err := s.instrument(r, "IF2501")
	if err != nil {
		t.Fatal(err)
	}
	p, _ := span.Of(r.Values, 1)
	if err := s.fromShard(r, in, p); err != nil || len(p.Found) != 1 || p.Found[0].Volume != 2 {
		t.Errorf("%+v, %v", p.Found, err)
	}
	live, err := s.liveOrders(r, 1, "")
	if err != nil {
		t.Fatal(err)
	}
	o := live[0]
	was, err := s.stored(r, 1, in, o.ID, o.listed)
	if err != nil {
		t.Fatal(err)
	}
	if o.began(was); o.Traded() != 2 || o.average() != "3921.4" {
		t.Error(o.write(in))
	}
}

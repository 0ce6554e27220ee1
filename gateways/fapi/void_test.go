package fapi

import (
	"strings"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Orders and trades that a takeover has voided stay in the shard. No answer counts them.
func TestVoidRecordsDoNotCount(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartSplit(t)
	f := fixtureOf(t, w)
	rests := f.submit(1, pb.Side_SIDE_BUY, "3921.4", 5, "rests")
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "a")
	w.Void(t, func() {
		for _, r := range []*pb.SubmitRequest{{Account: 2, Side: pb.Side_SIDE_SELL, Volume: 4}, {Account: 1, Side: pb.Side_SIDE_BUY, Volume: 7}} {
			r.Instrument, r.Offset, r.Price = "IF2501", pb.Offset_OFFSET_OPEN, "3921.4"
			if o, err := f.entry.Submit(t.Context(), r); err != nil || o.RejectReason != "" {
				t.Fatal(o, err)
			}
		}
	})
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 2, "b")
	s := f.server()
	for _, c := range []struct {
		what        string
		do          func(*Server, *request) (any, error)
		query, each string
		n           int // how often each appears
		want        string
	}{
		{"own trades", (*Server).userTrades, "", `"qty"`, 2, `"qty":"2"`},
		{"trades", (*Server).aggTrades, "", `"q"`, 2, `"q":"2"`},
		{"all orders", (*Server).allOrders, "", `"orderId"`, 1, `"executedQty":"3"`},
		{"an order", (*Server).order, "orderId=" + rests, `"orderId"`, 1, `"avgPrice":"3921.4`},
	} {
		got := get(t, s, c.do, "symbol=IF2501&"+c.query)
		for end := time.Now().Add(10 * time.Second); !strings.Contains(got, c.want) && time.Now().Before(end) && sleep.For(t.Context(), 10*time.Millisecond); {
			got = get(t, s, c.do, "symbol=IF2501&"+c.query) // a tape or a shard may lag
		}
		if strings.Count(got, c.each) != c.n || !strings.Contains(got, c.want) {
			t.Errorf("%s: want %d with %s: %s", c.what, c.n, c.want, got)
		}
	}
	r := &request{Context: t.Context(), Values: map[string]string{}, holder: everybody{}.Holder("1")}
	p, err := span.Of(r.Values, 1)
	if err != nil {
		t.Fatal(err)
	}
	in, err := s.instrument(t.Context(), "IF2501")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.fromShard(r, in, p); err != nil || len(p.Found) != 2 {
		t.Errorf("%d own trades in the shard, want 2: %v", len(p.Found), err)
	}
}

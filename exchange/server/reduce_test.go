package server

import (
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

func TestReduceOnlyReadsBack(t *testing.T) {
	f := start(t, Options{})
	f.trade(t, 1)
	r := sell()
	r.Account, r.Offset = 1, pb.Offset_OFFSET_REDUCE
	f.submit(t, r)
	refused := func(want string) {
		t.Helper()
		if out := f.submit(t, r); !strings.HasPrefix(out.RejectReason+" "+out.Message, want) {
			t.Errorf("%v: %v, want %s", r, out, want)
		}
	}
	refused("reduce-only")
	r.Offset = pb.Offset_OFFSET_CLOSE_POSITION
	refused("malformed offset")
	r.Kind, r.Price, r.TriggerPrice = pb.Kind_KIND_MARKET, "", "3900"
	refused("malformed volume")
	r.Volume = 0
	f.submit(t, r)
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	if o := live.GetOrders(); len(o) != 2 || o[0].Offset != pb.Offset_OFFSET_REDUCE || o[1].Offset != r.Offset {
		t.Fatal(live, err)
	}
}

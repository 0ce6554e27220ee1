//go:build linux

package countinghouse_test

import (
	"context"
	"errors"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

// unreliable starts a proxy of the exchange. It executes each request, and lets spoil change the answer.
func (v *venue) unreliable(spoil func(self *grpc.Server, got *pb.OrderResponse)) (address string) {
	var s *grpc.Server
	s = grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, req any, info *grpc.UnaryServerInfo, _ grpc.UnaryHandler) (any, error) {
		got := new(pb.OrderResponse)
		err := v.Exchange.Invoke(ctx, info.FullMethod, req, got)
		spoil(s, got)
		return got, err
	}))
	pb.RegisterOrderEntryServer(s, pb.UnimplementedOrderEntryServer{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(v.t, err)
	go s.Serve(l)
	v.t.Cleanup(s.Stop)
	return l.Addr().String()
}

func TestTraderExecutesEachRequestOnce(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	start, ctx := v.position(), patient(t)
	failingOver := func() *countinghouse.Trader {
		return dialTrader(t, v.unreliable(func(s *grpc.Server, _ *pb.OrderResponse) { s.Stop() }), v.Address)
	}
	placed, err := failingOver().Submit(ctx, oneLot("IF2501", 1, countinghouse.Buy, "3900"))
	succeed(t, err)
	_, err = failingOver().Amend(ctx, countinghouse.AmendRequest{Instrument: "IF2501", Account: 1, OrderID: placed.OrderID, Volume: 3})
	succeed(t, err)
	_, err = failingOver().Cancel(ctx, countinghouse.CancelRequest{Instrument: "IF2501", Account: 1, OrderID: placed.OrderID})
	succeed(t, err)

	reasons := make(chan string, 4)
	doubtful := dialTrader(t, v.unreliable(func(_ *grpc.Server, got *pb.OrderResponse) {
		if len(reasons) > 0 {
			got.RejectReason, got.Durable = <-reasons, false
		}
	}))
	for _, reason := range []string{"uncertain", "overloaded", "unavailable", ""} {
		reasons <- reason
	}
	if got, err := doubtful.Submit(ctx, oneLot("IF2501", 1, countinghouse.Buy, "3901")); err != nil || !got.Durable {
		t.Errorf("after inconclusive answers: %+v, %v", got, err)
	}

	reasons <- "too-old"
	r := oneLot("IF2501", 1, countinghouse.Buy, "3902")
	lost, err := doubtful.Submit(ctx, r)
	if !errors.Is(err, countinghouse.ErrUnknownOutcome) {
		t.Errorf("too-old: %v", err)
	}
	r.ClientOrderID = lost.ClientOrderID
	_, err = v.trader.Submit(ctx, r)
	if rejected, is := errors.AsType[*countinghouse.RejectedError](err); !is || rejected.Reason != "duplicate-id" {
		t.Errorf("a used id: %v", err)
	}
	r.Resend = true
	_, err = v.trader.Submit(ctx, r)
	succeed(t, err)

	ended, giveUp := context.WithCancel(ctx)
	defer giveUp()
	late := dialTrader(t, v.unreliable(func(s *grpc.Server, _ *pb.OrderResponse) { giveUp(); s.Stop() }))
	for _, unknown := range []bool{true, false} { // the second request is never sent
		_, err := late.Submit(ended, oneLot("IF2501", 1, countinghouse.Buy, "3903"))
		if !errors.Is(err, context.Canceled) || errors.Is(err, countinghouse.ErrUnknownOutcome) != unknown {
			t.Errorf("unknown outcome %v: %v", unknown, err)
		}
		late = dialTrader(t, v.Address)
	}
	expectEvents(t, v.events(following{After: start}), "^order .* price=3900.0", "^amend .* volume=3", "^cancel .* volume=3", "price=3901.0", "price=3902.0", "^rejection .* cause=duplicate-id", "price=3903.0")

	start = v.position()
	v.open(1000, "")
	t.Setenv("EXCHANGES", v.Address)
	ExampleTrader()
	expectEvents(t, v.events(following{After: start, Instruments: []string{"IF2501"}}), "^order", "^cancel")
}

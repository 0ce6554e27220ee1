package server

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

func TestACancelNeedsNoSlot(t *testing.T) {
	f := start(t, Options{DurableWaitsMax: 1})
	f.server.durableWaits.Store(1)
	cancel := func() *pb.CancelRequest {
		return &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: f.submit(t, buy()).OrderId, Durable: true}
	}
	single, err := f.entry.Cancel(t.Context(), cancel())
	if err != nil {
		t.Fatal(err)
	}
	s := f.session(t)
	s.Send(&pb.SessionRequest{RequestId: 1, Request: &pb.SessionRequest_Cancel{Cancel: cancel()}})
	for _, out := range []*pb.OrderResponse{single, expect(t, s, 1, pb.OrderState_ORDER_STATE_CANCELED)} {
		if out.RejectReason != "" || out.Durable || out.Message == "" {
			t.Error(out)
		}
	}
	if live, waits := f.x.Stats().Core.LiveOrders, f.server.durableWaits.Load(); live != 0 || waits != 1 {
		t.Errorf("%d orders rest, and %d slots are taken", live, waits)
	}
}

func TestWaitingCallsLeaveStreamsForCancels(t *testing.T) {
	f := start(t, Options{ConnectionStreamsMax: 2})
	durable := buy()
	durable.Durable = true
	go f.entry.Submit(t.Context(), durable)
	<-f.x.arrived
	waits := &f.server.singleWaits
	waits.mu.Lock()
	for client, c := range waits.of {
		waits.of[client] = connectionWaits{c.calls, c.moved.Add(-storageSilenceMax)} // as if storage had been silent since
	}
	waits.mu.Unlock()
	second := f.submit(t, durable)
	if second.State != resting || second.Durable || second.Message == "" {
		t.Fatal(second)
	}
	out, err := f.entry.Cancel(t.Context(), &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: second.OrderId, Durable: true})
	if out.GetState() != pb.OrderState_ORDER_STATE_CANCELED {
		t.Error(out, err)
	}
	f.x.release(nil)
}

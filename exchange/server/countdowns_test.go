package server

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

func TestACountdownRunsOutOnAnIdleExchange(t *testing.T) {
	f := start(t, Options{})
	c, id := pb.NewCountdownsClient(f.conn), f.submit(t, buy()).OrderId
	for r, want := range map[*pb.CancelAfterRequest]codes.Code{
		{Account: 9}:                     codes.NotFound,
		{Account: 1, Instrument: "NONE"}: codes.NotFound,
		{Account: 1, Name: strings.Repeat("n", countdownNameBytesMax+1)}: codes.InvalidArgument,
	} {
		if _, err := c.CancelAfter(t.Context(), r); status.Code(err) != want {
			t.Errorf("%v: %v, want %s", r, err, want)
		}
	}
	events, err := f.data.Executions(t.Context(), &pb.ExecutionsRequest{})
	if err == nil {
		_, err = events.Header()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		<-f.x.arrived
		f.x.release(nil)
	}()
	if _, err := c.CancelAfter(t.Context(), &pb.CancelAfterRequest{Account: 1, TimeoutMillis: 300}); err != nil {
		t.Fatal(err)
	}
	if e, err := events.Recv(); e.GetOrder().GetOrderId() != id || e.Order.CancelReason != pb.CancelReason_CANCEL_REASON_COUNTDOWN {
		t.Fatal(e, err)
	}
}

package server

import (
	"context"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/recorder/lease"
)

// losesSecondAnswer is a connection to the active exchange.
type losesSecondAnswer struct {
	grpc.ClientConnInterface
	calls atomic.Int64
}

func (p *losesSecondAnswer) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	err := p.ClientConnInterface.Invoke(ctx, method, in, out, options...)
	if p.calls.Add(1) == 2 {
		return status.Error(codes.Unavailable, "error reading from server: EOF")
	}
	return err
}

func (*losesSecondAnswer) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errNoRelays
}

func TestNoRequestOvertakesAnUncertainOneInASessionInOrder(t *testing.T) {
	partner := &losesSecondAnswer{ClientConnInterface: start(t, Options{}).conn}
	standby := startEmpty(t, Options{Partner: partner}, func(c *exchange.Config) { c.Lease = new(lease.Lease) })
	s, err := standby.entry.Session(metadata.AppendToOutgoingContext(t.Context(), pb.InOrderKey, "1"))
	if err != nil {
		t.Fatal(err)
	}
	for id := range uint64(3) {
		s.Send(&pb.SessionRequest{RequestId: id, Request: &pb.SessionRequest_Submit{Submit: buy()}}) // the last may find the session ended
	}
	expect(t, s, 0, resting)
	if got := expect(t, s, 1, rejected); got.RejectReason != "uncertain" {
		t.Error(got)
	}
	if got, err := s.Recv(); status.Code(err) != codes.Unavailable || partner.calls.Load() != 2 {
		t.Errorf("%v, %v after %d forwarded requests", got, err, partner.calls.Load())
	}
}

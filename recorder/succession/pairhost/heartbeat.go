package pairhost

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// Heartbeat answers the partner with this exchange's role. A standby that answers an active partner promises
// not to take over for TakeoverAfter.
func (m *Member) Heartbeat(ctx context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	return m.Driver.Heartbeat(ctx, r)
}

// Heartbeats answers each request of the stream as Heartbeat does, until Run has returned.
func (m *Member) Heartbeats(stream pb.Pair_HeartbeatsServer) error {
	ctx := stream.Context()
	requests, broken := make(chan *pb.HeartbeatRequest), make(chan error, 1)
	go func() {
		for {
			r, err := stream.Recv()
			if err != nil {
				broken <- err
				return
			}
			select {
			case requests <- r:
			case <-ctx.Done():
				broken <- ctx.Err()
				return
			}
		}
	}()
	for {
		select {
		case r := <-requests:
			answer, err := m.Heartbeat(ctx, r)
			if err == nil {
				err = stream.Send(answer)
			}
			if err != nil {
				return err
			}
		case err := <-broken:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		case <-m.ended: // the server waits for its streams before it stops
			return status.Error(codes.Unavailable, "this exchange has ended")
		}
	}
}

// heartbeats is the active exchange's stream to the standby. Opening a call for each
// heartbeat would be most of the work of an idle pair. One goroutine uses it.
type heartbeats struct {
	partner pb.PairClient
	stream  pb.Pair_HeartbeatsClient // nil before the first request, and after an error
	cancel  context.CancelFunc
}

// Beat sends a request and returns its answer. An error or a timeout ends the stream, so a late answer is never matched
// to a later request, which would extend the lease too far.
func (c *heartbeats) Beat(ctx context.Context, r *pb.HeartbeatRequest, timeout time.Duration) (answer *pb.HeartbeatResponse, err error) {
	if c.stream == nil {
		ctx, c.cancel = context.WithCancel(ctx)
	}
	expiry := time.AfterFunc(timeout, c.cancel)
	defer func() {
		if !expiry.Stop() || err != nil {
			c.Rest()
		}
	}()
	if c.stream == nil {
		if c.stream, err = c.partner.Heartbeats(ctx); err != nil {
			return nil, err
		}
	}
	if err := c.stream.Send(r); err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv has the reason
		return nil, err
	}
	return c.stream.Recv()
}

func (c *heartbeats) Rest() {
	if c.cancel != nil {
		c.cancel()
	}
	c.stream = nil
}

// link is pairing.Partner over gRPC.
type link struct {
	heartbeats
	health   grpc_health_v1.HealthClient
	services []string // see Config
}

func (l *link) Ask(ctx context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	return l.partner.Heartbeat(ctx, r)
}

func (l *link) Takes(ctx context.Context) bool {
	for _, name := range l.services {
		answer, err := l.health.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: name})
		if status.Code(err) != codes.NotFound {
			return answer.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING
		}
	}
	return false
}

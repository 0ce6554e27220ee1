package pair

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// Heartbeats answers each request of the stream as Heartbeat does, until Run has returned.
func (n *Node) Heartbeats(stream pb.Pair_HeartbeatsServer) error {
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
			answer, err := n.Heartbeat(ctx, r)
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
		case <-n.ended: // the server waits for its streams before it stops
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

// send sends a request and returns its answer. An error or a timeout ends the stream, so a
// late answer is never taken for that of a later request, which would extend the lease too far.
func (c *heartbeats) send(ctx context.Context, r *pb.HeartbeatRequest, timeout time.Duration) (answer *pb.HeartbeatResponse, err error) {
	if c.stream == nil {
		ctx, c.cancel = context.WithCancel(ctx)
	}
	expiry := time.AfterFunc(timeout, c.cancel)
	defer func() {
		if !expiry.Stop() || err != nil {
			c.close()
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

func (c *heartbeats) close() {
	if c.cancel != nil {
		c.cancel()
	}
	c.stream = nil
}

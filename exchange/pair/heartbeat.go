package pair

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/sleep"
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

// behindMax is how many records a standby may lag behind and still take over in about a second.
const behindMax = 1_000_000

// interval is the time between heartbeats.
func (n *Node) interval() time.Duration { return n.config.TakeoverAfter / 4 }

// idleInterval is the time between heartbeats that have no news. They are most of what an idle pair does. It is 200 ms
// by default, so every fifth heartbeat wakes the process together with its one-second timers.
func (n *Node) idleInterval() time.Duration { return n.config.TakeoverAfter / 3 }

// sendHeartbeats sends heartbeats to the standby while this exchange is active or starting as active. The answers
// extend the lease.
func (n *Node) sendHeartbeats(ctx context.Context) {
	standby := heartbeats{partner: n.partner}
	defer standby.close()
	// Timeouts are multiples of every, so that idle wake-ups coincide: the runtime wakes even for a stopped timer.
	for due, every := uint64(0), n.interval(); ctx.Err() == nil; {
		n.mu.Lock()
		active := n.role == pb.PairRole_PAIR_ROLE_ACTIVE
		n.mu.Unlock()
		if !active {
			standby.close()
			select {
			case <-n.acts:
			case <-ctx.Done():
			}
			continue
		}
		due = n.noteBacklog(due)
		n.noteDurable()
		asked := time.Now()
		answer, err := standby.send(ctx, n.request(pb.PairRole_PAIR_ROLE_ACTIVE), 2*every)
		n.noteRejected(err)
		standsBy := err == nil && answer.Role == pb.PairRole_PAIR_ROLE_STANDBY
		var traded <-chan struct{}
		if every = n.interval(); standsBy {
			if traded = n.idleUntil(answer.GlobalSeq); traded != nil {
				every = n.idleInterval()
			}
			n.lease.Extend(asked.Add(n.config.TakeoverAfter))
			n.scheduleRenewal(every)
		}
		n.covered.Store(standsBy && n.published() < answer.GlobalSeq+behindMax)
		if !awaitTick(ctx, every, traded) {
			every = n.interval()
			sleep.For(ctx, every-time.Since(asked))
		}
	}
}

// idleUntil returns a channel that is closed by the next record. It returns nil unless the pair is idle: the standby has
// applied all records, and has been told that they are durable.
func (n *Node) idleUntil(applied uint64) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.active == nil || n.backlog != 0 || n.durable != applied || n.active.Published() != applied {
		return nil
	}
	return n.active.Grown(applied)
}

// awaitTick is sleep.Together, but returns false as soon as ctx ends or event is closed.
func awaitTick(ctx context.Context, every time.Duration, event <-chan struct{}) bool {
	timer := time.NewTimer(sleep.Left(every))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-event:
	case <-ctx.Done():
	}
	return false
}

// heartbeats is the active exchange's stream to the standby. Opening a call for each
// heartbeat would be most of the work of an idle pair. One goroutine uses it.
type heartbeats struct {
	partner pb.PairClient
	stream  pb.Pair_HeartbeatsClient // nil before the first request, and after an error
	cancel  context.CancelFunc
}

// send sends a request and returns its answer. An error or a timeout ends the stream, so a late answer is never matched
// to a later request, which would extend the lease too far.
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

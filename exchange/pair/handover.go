package pair

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// handoverMax bounds how long Handover waits until the partner takes requests.
const handoverMax = 10 * time.Second

// Handover makes the standby take over, if it is ready.
func (n *Node) Handover(ctx context.Context, _ *pb.HandoverRequest) (*pb.HandoverResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, handoverMax)
	defer cancel()
	preparing, done := context.WithTimeout(ctx, prepareMax)
	defer done()
	if !n.isActive() {
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active: ask the other one")
	}
	if err := n.prepared(preparing); err != nil {
		return nil, err
	}
	left := make(chan time.Time, 1)
	select {
	case n.handover <- left:
	case <-ctx.Done():
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active")
	}
	var began time.Time
	select {
	case began = <-left:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	for ; ctx.Err() == nil; sleep.For(ctx, time.Millisecond) {
		if n.partnerTakes(ctx) {
			return &pb.HandoverResponse{Milliseconds: float64(time.Since(began).Microseconds()) / 1000}, nil
		}
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}

// prepareMax is how long a handover waits for shards and standby to catch up with what was published when it began.
const prepareMax = 5 * time.Second

// prepared blocks until the partner could take over at once and without loss. Trading continues meanwhile. If the
// shards accept no records, it fails, and there is no handover.
func (n *Node) prepared(ctx context.Context) error {
	n.mu.Lock()
	x, published := n.active, n.position().Published
	n.mu.Unlock()
	if x == nil {
		return status.Error(codes.FailedPrecondition, "this exchange does not take requests yet")
	}
	for first := true; ; first = false {
		answer, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_ACTIVE)
		switch {
		case ctx.Err() != nil:
			return status.Errorf(codes.FailedPrecondition, "the other exchange is too far behind: wait until it has caught up")
		case err != nil:
			return status.Errorf(codes.FailedPrecondition, "the other exchange does not answer: %v", err)
		case answer.Role != pb.PairRole_PAIR_ROLE_STANDBY:
			return status.Error(codes.FailedPrecondition, "the other exchange does not stand by yet")
		case n.obstacleOf(answer) != "":
			return status.Error(codes.FailedPrecondition, n.obstacleOf(answer))
		case first:
			if err := n.stored(ctx, x, published); err != nil {
				return status.Errorf(codes.FailedPrecondition, "this exchange stays active, because the shards do not accept its records: %v", err)
			}
		}
		if answer.GlobalSeq >= published {
			return nil
		}
		sleep.For(ctx, 5*time.Millisecond)
	}
}

// stored waits until the records up to published are durable. It also checks that storage accepts records now, because
// an idle exchange delivered long ago.
func (n *Node) stored(ctx context.Context, x *exchange.Exchange, published uint64) error {
	if err := x.WaitDurable(ctx, published); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter+prepareMax/2) // awaitSuccessor then asks the partner again
	defer cancel()
	// Like a shard that is down, a full one is waited for: its leadership may move to a member with room.
	for full := error(nil); ; n.pause(ctx) {
		switch err := x.Writable(ctx); {
		case err == nil:
			return x.Writes(ctx)
		case ctx.Err() != nil || !errors.Is(err, rpcerr.ErrDiskFull):
			return cmp.Or(full, err)
		default:
			full = err
		}
	}
}

// awaitSuccessor keeps an exchange trading after it was told to stop, until the partner could take over at once and
// without loss. While the shards accept no records, the partner could not start, and nobody would trade. It gives up
// after exchange.Config.CloseWait, or after TakeoverAfter if there is no standby.
func (n *Node) awaitSuccessor(x *exchange.Exchange) error {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(n.base.CloseWait, exchange.DefaultCloseWait))
	defer cancel()
	ready := make(chan struct{})
	go func() {
		defer close(ready)
		for alone := time.Now(); ; n.pause(ctx) {
			asked := time.Now()
			err := n.prepared(ctx)
			if time.Since(asked) > n.config.TakeoverAfter { // the partner answered until just now
				alone = time.Now()
			}
			if err == nil || ctx.Err() != nil || time.Since(alone) > n.config.TakeoverAfter {
				return
			}
		}
	}()
	for {
		select {
		case <-ready:
			return nil
		case <-x.Failed():
			return x.Err()
		case <-time.After(n.config.TakeoverAfter / 12):
			if err := n.renewLease(ctx, x); err != nil {
				return err
			}
		}
	}
}

// leave ends the lease of the closing exchange. Unless that has failed, it asks the partner to take over.
func (n *Node) leave() {
	n.step(pairrules.Leave{Position: locked(n, n.position)})
	n.use(nil)
	if n.failed.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), n.config.TakeoverAfter/2)
	defer cancel()
	if _, err := n.ask(ctx, pb.PairRole_PAIR_ROLE_LEAVING); err != nil {
		n.log.Warn("asking the other exchange to take over failed", "error", err)
		return
	}
	// Let waiting requests be forwarded before this exchange writes its checkpoint and disconnects its clients.
	for sleep.For(ctx, 10*time.Millisecond) {
		if n.partnerTakes(ctx) {
			return
		}
	}
}

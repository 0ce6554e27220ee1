package pairing

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// handoverMax bounds how long Handover waits until the partner takes requests.
const handoverMax = 10 * time.Second

// Handover makes the standby take over, if it is ready.
func (d *Driver) Handover(ctx context.Context) (*pb.HandoverResponse, error) {
	ctx, cancel := d.Host.WithTimeout(ctx, handoverMax)
	defer cancel()
	preparing, done := d.Host.WithTimeout(ctx, prepareMax)
	defer done()
	if !d.isActive() {
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active: ask the other one")
	}
	if err := d.Prepared(preparing); err != nil {
		return nil, err
	}
	began := d.Host.Now()
	if !d.Resign() {
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active")
	}
	for ; ctx.Err() == nil; d.Host.Sleep(ctx, time.Millisecond) {
		if d.Partner.Takes(ctx) {
			return &pb.HandoverResponse{Milliseconds: float64(d.Host.Since(began).Microseconds()) / 1000}, nil
		}
	}
	return nil, status.FromContextError(ctx.Err()).Err()
}

// Resign stops the exchange that trades, whether or not the partner is ready. It reports whether there is one.
func (d *Driver) Resign() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.handsOver = d.active != nil
	signal(d.attention)
	return d.handsOver
}

// prepareMax is how long a handover waits for shards and standby to catch up with what was published when it began.
const prepareMax = 5 * time.Second

// Prepared blocks until the partner could take over at once and without loss. Trading continues meanwhile. If the
// shards accept no records, it fails, and there is no handover.
func (d *Driver) Prepared(ctx context.Context) error {
	d.mu.Lock()
	x, published := d.active, d.position().Published
	d.mu.Unlock()
	if x == nil {
		return status.Error(codes.FailedPrecondition, "this exchange does not take requests yet")
	}
	for first := true; ; first = false {
		if !d.isActive() { // the next heartbeat would take its leave back
			return status.Error(codes.FailedPrecondition, "this exchange is not active any more")
		}
		answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_ACTIVE)
		switch {
		case ctx.Err() != nil:
			return status.Errorf(codes.FailedPrecondition, "the other exchange is too far behind: wait until it has caught up")
		case err != nil:
			return status.Errorf(codes.FailedPrecondition, "the other exchange does not answer: %v", err)
		case answer.Role != pb.PairRole_PAIR_ROLE_STANDBY:
			return status.Error(codes.FailedPrecondition, "the other exchange does not stand by yet")
		case answer.GetObstacle() != "":
			return status.Error(codes.FailedPrecondition, answer.GetObstacle())
		case first:
			if err := d.stored(ctx, x, published); err != nil {
				return status.Errorf(codes.FailedPrecondition, "this exchange stays active, because the shards do not accept its records: %v", err)
			}
		}
		if answer.GlobalSeq >= published {
			return nil
		}
		d.Host.Sleep(ctx, 5*time.Millisecond)
	}
}

// stored waits until the records up to published are durable. It also checks that storage accepts records now, because
// an idle exchange delivered long ago.
func (d *Driver) stored(ctx context.Context, x Active, published uint64) error {
	if err := x.WaitDurable(ctx, published); err != nil {
		return err
	}
	ctx, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter+prepareMax/2) // awaitSuccessor then asks the partner again
	defer cancel()
	// Like a shard that is down, a full one is waited for: its leadership may move to a member with room.
	for full := error(nil); ; d.pause(ctx) {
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
// after Options.CloseWait, or after TakeoverAfter if there is no standby.
func (d *Driver) awaitSuccessor(x Active) error {
	ctx, cancel := d.Host.WithTimeout(context.Background(), d.Site.Options().CloseWait)
	defer cancel()
	ready := d.Host.Go(func() {
		for alone := d.Host.Now(); ; d.pause(ctx) {
			asked := d.Host.Now()
			err := d.Prepared(ctx)
			if d.Host.Since(asked) > d.TakeoverAfter { // the partner answered until just now
				alone = d.Host.Now()
			}
			if err == nil || ctx.Err() != nil || d.Host.Since(alone) > d.TakeoverAfter {
				return
			}
		}
	})
	for {
		switch d.await(context.Background(), d.TakeoverAfter/12, ready, x.Failed()); {
		case isClosed(x.Failed()):
			return x.Err()
		case isClosed(ready):
			return nil
		default:
			if err := d.renewLease(ctx, x); err != nil {
				return err
			}
		}
	}
}

// Leave ends the lease of the closing exchange. Unless that has failed, it asks the partner to take over.
func (d *Driver) Leave() {
	d.step(pairrules.Leave{Position: locked(d, d.position)})
	d.Use(nil)
	if d.failed.Load() {
		return
	}
	ctx, cancel := d.Host.WithTimeout(context.Background(), d.TakeoverAfter/2)
	defer cancel()
	answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_LEAVING)
	if err != nil {
		d.Log.Warn("asking the other exchange to take over failed", "error", err)
		return
	}
	// Let waiting requests be forwarded before this exchange writes its checkpoint and disconnects its clients.
	for d.Host.Sleep(ctx, 10*time.Millisecond) {
		if d.Partner.Takes(ctx) {
			return
		}
		// An earlier heartbeat may have arrived later. The standby would then wait as for a silent partner.
		if answer.GetRole() == pb.PairRole_PAIR_ROLE_STANDBY {
			answer, _ = d.Ask(ctx, pb.PairRole_PAIR_ROLE_LEAVING) // the first one has arrived
		}
	}
}

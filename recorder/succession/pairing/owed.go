package pairing

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// ErrOwed keeps an exchange from starting as the active one.
var ErrOwed = errors.New("the other exchange's outbox has records that storage lacks")

// IsMissingFrom reports whether the journal ends before the position. One of another history does not count.
func (o Owed) IsMissingFrom(end succession.JournalEnd) bool {
	return o.Through > end.Stored && checkHistory("", end.History, o.History, o.Through) == nil
}

// keepOwed stores what the partner owes until ctx ends. Heartbeats do not wait for it: while storage is down, a slow
// disk here would stop trading.
func (d *Driver) keepOwed(ctx context.Context) {
	for failed := false; ctx.Err() == nil || len(d.owedChanged) > 0; {
		if d.Host.Wait(ctx, task.Forever, d.owedChanged) {
			err := d.Site.WriteOwed(d.Status().Owed)
			if err != nil && !failed {
				d.Log.Error("a restart would forget the other exchange's backlog", "error", err)
			}
			failed = err != nil
		}
	}
}

// CheckOwed returns ErrOwed if a start would give up overdue records of another exchange.
func (d *Driver) CheckOwed(ctx context.Context) error {
	last, err := d.Site.LastIncarnation()
	if err != nil || d.Site.Options().AcceptLoss {
		return err
	}
	if last > 0 { // an exchange with an outbox may start without storage
		ctx, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter)
		defer cancel()
		if end, err := d.Site.ReadJournalEnd(ctx); err == nil && end.Writer > last && end.Overdue > end.Stored {
			return ErrOwed
		}
		return nil
	}
	var end succession.JournalEnd
	if !d.Site.Options().Init { // a first start needs no storage
		if end, err = d.Site.ReadJournalEnd(ctx); err != nil {
			return err
		}
	}
	d.forgetForeign(end.History)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.rules.MayStartEmpty(end.Stored, end.Overdue) {
		return ErrOwed
	}
	return nil
}

// mustDeliver reports whether the partner waits for the outbox of x, which has ended with cause. That happens if storage
// fails during a handover, or if a takeover fails after its fence. A standby would set that outbox aside.
func (d *Driver) mustDeliver(ctx context.Context, x Active, cause error) bool {
	if x == nil || x.Undelivered() == nil {
		return false
	}
	if !errors.Is(cause, journal.ErrFenced) {
		return errors.Is(cause, errHandover)
	}
	answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_UNSPECIFIED)
	if err != nil { // a takeover that has succeeded leaves the journal open
		ctx, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter)
		defer cancel()
		end, err := d.Site.ReadJournalEnd(ctx)
		return err == nil && end.Writer == 0
	}
	return answer.Role != pb.PairRole_PAIR_ROLE_ACTIVE && answer.BacklogThrough > 0
}

// AcceptLoss makes this standby take over without the records that it waits for.
func (d *Driver) AcceptLoss(ctx context.Context) (*pb.AcceptLossResponse, error) {
	d.mu.Lock()
	missing := d.rules.Missing()
	d.stepLocked(pairrules.AcceptLoss{})
	d.mu.Unlock()
	if missing == 0 {
		return nil, status.Error(codes.FailedPrecondition, "there is no loss to accept: this is not a standby that waits only for the other exchange's outbox")
	}
	d.Log.Warn("an operator accepts the loss of the other exchange's undelivered records", "records", missing)
	ctx, cancel := d.Host.WithTimeout(ctx, handoverMax)
	defer cancel()
	for d.Host.Sleep(ctx, time.Millisecond) {
		if locked(d, func() bool { return d.active != nil }) && d.Lease.Left() > 0 {
			return &pb.AcceptLossResponse{Records: missing}, nil
		}
	}
	return nil, status.Error(codes.DeadlineExceeded, "this exchange has not taken over yet; it will unless the other one is back: see its log")
}

package pairing

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// An active exchange may reach its standby, but not the journal's shard. The standby keeps renewing its lease, and
// nothing becomes durable. A takeover would lose what it has answered. So it delivers its records through the standby,
// and then hands over as usual.

const (
	// cutOffAfter is how long the journal's shard must be silent here while the standby reaches it. It is longer than a
	// client needs to find a new leader, or a way through another member.
	cutOffAfter = 3 * time.Second
	// tryStorageMax bounds the standby's attempt to reach the journal's shard.
	tryStorageMax = time.Second
)

func (d *Driver) isStalled() bool {
	return locked(d, func() bool { return d.rules.IsStalled(d.Host.Now()) })
}

// escapeCutOffs looks into each stall, until ctx ends.
func (d *Driver) escapeCutOffs(ctx context.Context) {
	for d.Host.Wait(ctx, task.Forever, d.stalled) {
		if d.isCutOff(ctx) {
			d.handOverByDetour(ctx)
		}
		d.Host.Sleep(ctx, pairrules.OverdueAfter)
	}
}

// isCutOff reports whether the standby has reached the journal's shard before and after a time in which this exchange has not.
func (d *Driver) isCutOff(ctx context.Context) bool {
	before := locked(d, d.position).Durable
	if !d.isStalled() || !d.partnerReachesStorage(ctx) || d.reachesStorage(ctx) {
		return false
	}
	hasMoved := locked(d, d.position).Durable != before
	return !hasMoved && d.partnerReachesStorage(ctx)
}

// reachesStorage reports whether the journal's shard answers within cutOffAfter.
func (d *Driver) reachesStorage(ctx context.Context) bool {
	ctx, cancel := d.Host.WithTimeout(ctx, cutOffAfter)
	defer cancel()
	for ; ctx.Err() == nil; d.pause(ctx) {
		if _, err := d.Site.ReadJournalEnd(ctx); err == nil {
			return true
		}
	}
	return false
}

func (d *Driver) partnerReachesStorage(ctx context.Context) bool {
	ctx, cancel := d.Host.WithTimeout(ctx, tryStorageMax+d.TakeoverAfter)
	defer cancel()
	question := d.Request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)
	question.TriesStorage = true
	answer, err := d.Partner.Ask(ctx, question)
	return err == nil && answer.ReachesStorage
}

// standbyReachesStorage answers partnerReachesStorage.
func (d *Driver) standbyReachesStorage(ctx context.Context) bool {
	s := d.Status().Standby
	ctx, cancel := d.Host.WithTimeout(ctx, tryStorageMax)
	defer cancel()
	return s != nil && s.Writable(ctx) == nil
}

// handOverByDetour goes through the standby until that one has taken over, or that way fails too. The detour
// also outlasts a start that has given up on storage, and is repeated.
func (d *Driver) handOverByDetour(ctx context.Context) {
	d.Log.Error("only the standby reaches the journal's shard: this exchange delivers its records through the standby, and then hands over", "address", d.Address)
	d.Detour.Set(d.Address)
	defer d.Detour.Set("")
	for ; ctx.Err() == nil && !d.partnerTakes(ctx); d.Host.Sleep(ctx, d.TakeoverAfter) {
		preparing, cancel := d.Host.WithTimeout(ctx, prepareMax)
		err := d.Prepared(preparing)
		cancel()
		if err == nil {
			d.Resign()
		} else if !d.reachesStorage(ctx) {
			d.Log.Warn("the way through the standby has failed too", "error", err)
			return
		}
	}
}

func (d *Driver) partnerTakes(ctx context.Context) bool {
	ctx, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter/3)
	defer cancel()
	return d.Partner.Takes(ctx)
}

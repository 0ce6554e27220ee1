// Package census asks the members of a cluster what time it is.
package census

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Clocks is the part of client.Client that ConsultClocks needs.
type Clocks interface {
	JournalShard() *client.Shard
	Members(shard string) []client.Member
	BriefStatus(ctx context.Context, shard, member string) (*storagepb.StatusResponse, error)
}

// ConsultClocks lets the members of the journal's shard confirm a jump of this machine's clock, until ctx ends.
func ConsultClocks(ctx context.Context, c Clocks) {
	wallclock.Consult(ctx, func(ctx context.Context, now time.Time) wallclock.Verdict { return verdictOfMost(ctx, c, now) })
}

// verdictOfMost returns what a majority says about a time. One member is not enough, because its clock may be the wrong one.
func verdictOfMost(ctx context.Context, c Clocks, now time.Time) wallclock.Verdict {
	shard := c.JournalShard()
	if shard == nil {
		return wallclock.Silent
	}
	members := c.Members(shard.Name)
	verdicts := make(chan wallclock.Verdict, len(members))
	for _, m := range members {
		go func() {
			st, err := c.BriefStatus(ctx, shard.Name, m.ID)
			verdicts <- verdictOf(st, err, now)
		}()
	}
	votes, majority := map[wallclock.Verdict]int{}, len(members)/2+1
	for range members {
		v := <-verdicts
		votes[v]++
		if votes[v] >= majority {
			return v
		}
	}
	if votes[wallclock.Confirmed]+votes[wallclock.Shared] >= majority {
		return wallclock.Shared
	}
	return wallclock.Silent
}

func verdictOf(st *storagepb.StatusResponse, err error, now time.Time) wallclock.Verdict {
	switch {
	case err != nil:
		return wallclock.Silent
	case now.Sub(time.Unix(0, st.ClockUnixNanos)).Abs() >= wallclock.StepMax/2:
		return wallclock.Denied
	case !st.ClockSteady:
		return wallclock.Shared
	}
	return wallclock.Confirmed
}

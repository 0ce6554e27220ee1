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
	wallclock.Consult(ctx, func(ctx context.Context, now time.Time) bool { return mostAgree(ctx, c, now) })
}

// mostAgree reports whether a majority has about the given time. One member is not enough, because it may run on this machine.
func mostAgree(ctx context.Context, c Clocks, now time.Time) bool {
	shard := c.JournalShard()
	if shard == nil {
		return false
	}
	members := c.Members(shard.Name)
	agrees := make(chan bool, len(members))
	for _, m := range members {
		go func() {
			st, err := c.BriefStatus(ctx, shard.Name, m.ID)
			agrees <- err == nil && now.Sub(time.Unix(0, st.ClockUnixNanos)).Abs() < wallclock.StepMax/2
		}()
	}
	votes := 0
	for range members {
		if <-agrees {
			votes++
		}
		if votes > len(members)/2 {
			return true
		}
	}
	return false
}

package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrClock means that the machine's clock is far ahead of the storage nodes' clocks.
var ErrClock = errors.New("this machine's clock is far ahead")

// clockWait bounds how long silent storage nodes delay a start.
const clockWait = 2 * time.Second

// checkClock refuses a start whose clock is far ahead of every storage node that answers. Record times never go back,
// so one record from the future would stop the exchange's time until then. One node that agrees is enough, because a
// node's clock may be wrong too. A clock of the caller's own, such as a simulator's, is not checked.
func (c *Config) checkClock(ctx context.Context, shards *client.Client) error {
	if !c.systemClock {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(c.OfflineAfter, clockWait))
	defer cancel()
	now := c.Clock()
	var asking sync.WaitGroup
	var mu sync.Mutex
	var leads []time.Duration
	for _, shard := range c.Shards.Shards {
		for _, m := range shard.Members {
			asking.Go(func() {
				st, err := shards.BriefStatus(ctx, shard.Name, m.ID)
				if err != nil {
					return
				}
				lead := time.Duration(now - st.ClockUnixNanos)
				mu.Lock()
				defer mu.Unlock()
				if leads = append(leads, lead); lead <= wallclock.StepMax {
					cancel()
				}
			})
		}
	}
	asking.Wait()
	if len(leads) == 0 || slices.Min(leads) <= wallclock.StepMax {
		return nil
	}
	return fmt.Errorf("%w: it says %s, which is %v or more ahead of each of the %d storage nodes that answer: correct this clock, or theirs, and start again",
		ErrClock, time.Unix(0, now).UTC().Format(time.RFC3339), slices.Min(leads).Round(time.Second), len(leads))
}

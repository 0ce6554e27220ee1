package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// statusWait is how long a silent member delays a look at all of them.
const statusWait = 2 * time.Second

var errUnheard = errors.New("a member may be of an earlier release")

// CheckFollowed is the gate for a new type of record. It returns an error unless all members and the partner say that
// they know a level.
func (c *Config) CheckFollowed(ctx context.Context, wanted feature.Level) error {
	if err := c.checkMembers(ctx, wanted); err != nil || c.PartnerLevel == nil {
		return err
	}
	level, err := c.PartnerLevel(ctx)
	if err == nil && level < wanted {
		err = errors.New("the other exchange runs an earlier release: upgrade it")
	}
	return err
}

// checkMembers names a member that does not know a level. If there is none, but one was not heard, the error wraps errUnheard.
func (c *Config) checkMembers(ctx context.Context, wanted feature.Level) error {
	ctx, cancel := c.Host.WithTimeout(ctx, statusWait)
	defer cancel()
	var mu sync.Mutex
	var old, unheard error
	g, ctx := c.Host.Group(ctx)
	for _, shard := range c.Shards.CurrentMap().Shards {
		for _, m := range shard.Members {
			g.Go(func() error {
				st, err := c.Shards.BriefStatus(ctx, shard.Name, m.ID)
				mu.Lock()
				defer mu.Unlock()
				if err == nil && st.Knows() < wanted {
					old = fmt.Errorf("member %s of shard %s runs release %s: upgrade it", m.ID, shard.Name, st.Version)
				}
				for _, peer := range st.GetMembers() {
					if st.State == client.StateLeader && shard.Member(peer.Id) == nil {
						err = fmt.Errorf("member %s of shard %s is new to this exchange: try again", peer.Id, shard.Name)
					}
				}
				if err != nil {
					unheard = fmt.Errorf("%w: %w", errUnheard, err)
				}
				return nil
			})
		}
	}
	_ = g.Wait() // no task fails
	return cmp.Or(old, unheard)
}

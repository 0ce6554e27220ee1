package venue

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// shardsWait is how long silent shards delay a reader of the lake alone.
const shardsWait = time.Second

// OwnLake is OpenLake for a reader that does not read the shards. It fails if they show that the lake is another cluster's.
func (c *Cluster) OwnLake(ctx context.Context) (*warehouse.Lake, error) {
	lake, err := c.OpenLake(ctx)
	if lake == nil || c.ownsLake.Load() {
		return lake, err
	}
	ofShards := c.history(ctx)
	if ofShards == "" { // when they are down, the lake matters most
		return lake, nil
	}
	state, err := lake.State(ctx)
	if err == nil {
		err = c.CheckLake(state.History, ofShards)
	}
	c.ownsLake.Store(err == nil && state.History != "")
	return lake, err
}

// history returns that of the shards, or "" if they do not tell.
func (c *Cluster) history(ctx context.Context) lineage.Name {
	shards, _ := c.Client()
	if shards == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, shardsWait)
	defer cancel()
	journal, _ := shards.Journal(ctx)
	return journal.GetIdentity().Name()
}

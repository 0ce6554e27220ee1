package venue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// shardsWait is how long silent shards delay a reader of the lake alone. It is enough for an election.
const shardsWait = 4 * time.Second

// OwnLake is OpenLake for a reader that does not read the shards. It fails unless the lake is known to be the cluster's.
// Shards that have confirmed it once are not needed again.
func (c *Cluster) OwnLake(ctx context.Context) (*warehouse.Lake, error) {
	lake, err := c.OpenLake(ctx)
	if lake == nil {
		return nil, err
	}
	head, err := lake.Head(ctx)
	if err != nil {
		return nil, err
	}
	isConfirmed := c.HasEnded() || c.confirmedLake.Load() == head.ID
	switch {
	case isConfirmed && head.Through > 0:
		return lake, nil
	case c.HasEnded():
		return nil, c.CheckEmptyLake(0)
	}
	return lake, c.confirm(ctx, lake)
}

// confirm compares the lake with the shards.
func (c *Cluster) confirm(ctx context.Context, lake *warehouse.Lake) error {
	ofShards, exported, err := c.askShards(ctx)
	if err != nil {
		return fmt.Errorf(`the shards of %s must confirm that %s is their lake; if they are gone, take "shards" out of its entry: %w`, c.Name, c.Lake, err)
	}
	head, err := lake.Head(ctx) // after the shards, or the first export could come between
	if err != nil {
		return err
	}
	if head.Through == 0 {
		return c.CheckEmptyLake(exported)
	}
	if err := c.CheckLake(ctx, c.LakeHistory(head.ID, head.History), ofShards); err != nil {
		return err
	}
	c.confirmedLake.Store(head.ID)
	return nil
}

func (c *Cluster) askShards(ctx context.Context) (h clusters.History, exported uint64, err error) {
	shards, err := c.Client()
	if err != nil {
		return h, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, shardsWait)
	defer cancel()
	h, exported, err = clusters.AskShards(ctx, shards)
	c.NoteFailure(err)
	return h, exported, err
}

// NoteFailure lets the next call reach a cluster that was made anew. Its client would keep to the first history that it has met.
func (c *Cluster) NoteFailure(err error) {
	if !errors.Is(err, rpcerr.ErrForeign) {
		return
	}
	if shards, _ := c.Client(); shards != nil {
		shards.Expect("")
	}
}

// opening is a result of clusters.History.Opening.
type opening struct {
	lakeID string
	record record.Record
}

// LakeHistory returns the history of the cluster's open lake, which has records and this id and name.
func (c *Cluster) LakeHistory(id string, name lineage.Name) clusters.History {
	read := func(ctx context.Context) (*record.Record, error) {
		if known := c.opening.Load(); known != nil && known.lakeID == id {
			return &known.record, nil
		}
		contents, err := readback.Load(ctx, c.lake.Load())
		if err != nil {
			return nil, err
		}
		firsts, err := contents.Firsts(ctx, contents.Through)
		first, has := firsts[record.MustSymbol(record.AccountStream)]
		if !has {
			return nil, err
		}
		c.opening.Store(&opening{contents.ID, first})
		return &first, nil
	}
	return clusters.History{Name: name, Opening: read}
}

package journal

import (
	"context"

	"github.com/countinghouse/countinghouse/internal/journal/frame"
	"github.com/countinghouse/countinghouse/internal/task"
)

// Begin opens a journal that is absent or sealed, and does nothing to an open one. It needs all shards. fill must bring
// them to the end of one transaction, and return its position: they have all records up to it, none after it, and none
// is on its way.
//
// An exchange that takes over without a journal opens all streams, and then the journal. Begin opens the journal, and
// then reads the streams' epochs. So either Begin fails, or that exchange finds the journal open.
func (c *Config) Begin(ctx context.Context, shards []string, fill func(context.Context) (uint64, error)) error {
	return c.amend(ctx, false, func(tip *frame.Tip, epoch uint64) error {
		var all []*delivery
		for _, shard := range shards {
			d, err := c.connect(ctx, shard)
			if err != nil {
				return err
			}
			defer d.link.Close()
			if err := c.CheckEpoch(d.position.Epoch); err != nil {
				return err
			}
			all = append(all, d)
		}
		base, err := fill(ctx)
		if err != nil {
			return err
		}
		for _, d := range all { // a position from before a loss may be too high
			d.epoch, d.read = max(d.position.Epoch+1, epoch), base
			if err := d.flush(); err != nil {
				return err
			}
		}
		tip.End, tip.Origin = base, tip.Seq+1
		return nil
	})
}

// amend writes a frame without records, if the journal is open or not as expected.
func (c *Config) amend(ctx context.Context, open bool, change func(tip *frame.Tip, epoch uint64) error) error {
	link, err := c.Storage.Append(ctx)
	if err != nil {
		return err
	}
	defer link.Close()
	state, err := c.Storage.State(ctx)
	if err == nil {
		err = c.CheckEpoch(state.Epoch)
	}
	if err != nil || state.IsOpen() != open {
		return err
	}
	epoch := c.NextTenure(state.Epoch)
	frames, err := c.open(ctx, epoch, state)
	if err != nil {
		return err
	}
	if err := change(&frames.Tip, epoch); err != nil {
		return err
	}
	batch, _, err := frames.Encode(epoch, nil)
	if err != nil {
		return err
	}
	return link.Send([][]byte{batch})
}

// SystemClock is the machine's clock.
type SystemClock = task.Host

package takeover

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Outage says what happened while all members of a shard were down.
type Outage struct {
	Shard      string  `json:"shard"`
	Instrument string  `json:"instrument"` // of the orders
	DownMS     float64 `json:"down_ms"`
	Durable    uint64  `json:"durable_orders"` // answered meanwhile
	CatchUpMS  float64 `json:"catch_up_ms"`    // from the start of its members until it has all that it missed
}

type durableAnswer struct {
	sent time.Time
	by   int // index of the exchange
}

// awaitDurable waits until an order that is sent from now on is answered as durable, and returns which exchange did so.
func (t *Traffic) awaitDurable(ctx context.Context) (active int, err error) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for began := time.Now(); sleep.For(ctx, pollEvery); {
		if last := t.lastDurable.Load(); last != nil && last.sent.After(began) {
			return last.by, nil
		}
	}
	return 0, t.failed(ctx, "no order is answered as durable")
}

// withoutShard calls do while Config.Absent is down. Orders must become durable before and after the call, and then the
// shard must catch up.
func (t *Traffic) withoutShard(ctx context.Context, note func(format string, args ...any), do func() error) (*Outage, error) {
	shard, cluster := t.config.Absent, t.config.Cluster
	if shard == "" {
		return nil, do()
	}
	cluster.KillShard(shard)
	killed, before := time.Now(), t.durable.Load()
	note("killed all members of %s with SIGKILL; orders for %s go on", shard, t.config.Instrument)
	_, err := t.awaitDurable(ctx)
	if err == nil {
		err = do()
	}
	if err == nil {
		_, err = t.awaitDurable(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("while %s is down: %w", shard, err)
	}
	started := time.Now()
	o := &Outage{Shard: shard, Instrument: t.config.Instrument, DownMS: millis(started.Sub(killed)), Durable: t.durable.Load() - before}
	if err := cluster.StartShard(ctx, shard); err != nil {
		return nil, err
	}
	if err := AwaitDelivery(ctx, cluster.Map()); err != nil {
		return nil, err
	}
	o.CatchUpMS = millis(time.Since(started))
	note("%s started again, and has caught up from the journal after %.0f ms", shard, o.CatchUpMS)
	return o, nil
}

// AwaitDelivery waits until each shard has its part of what the journal has now. An exchange must be running.
func AwaitDelivery(ctx context.Context, shards *client.Map) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	c, err := client.New(shards, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()
	journal, err := c.Journal(ctx)
	if err != nil {
		return err
	}
	for _, s := range shards.Shards {
		for has := uint64(0); has < journal.End; sleep.For(ctx, pollEvery) {
			at, err := c.Position(ctx, s.Name)
			if err != nil {
				return fmt.Errorf("shard %s does not catch up: it has its records up to %d of %d: %w", s.Name, has, journal.End, err)
			}
			has = at.CompleteThrough
		}
	}
	return nil
}

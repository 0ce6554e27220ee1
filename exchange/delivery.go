package exchange

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// startDelivery lets a subscriber, in this process or another, deliver the outbox's records once all earlier exchanges
// are fenced.
func (x *Exchange) startDelivery() (err error) {
	x.delivery, err = subscriber.NewTracker(subscriber.TrackerConfig{
		Outbox: x.outbox, Shards: x.config.Shards, Lost: x.lost, OnStop: x.deliveryStopped, Log: x.config.Log,
	})
	if err != nil {
		return err
	}
	x.recovery.Drained = x.recovery.Fenced && x.delivery.Durable() >= x.outbox.Published() // before a subscriber may deliver
	x.background.Go(func() { x.delivery.Run(x.alive) })
	if x.recovery.Fenced {
		err = x.writer.Admit()
	} else {
		x.background.Go(func() {
			if err := x.writer.FenceLater(x.alive, func(err error) { x.delivery.Delayed(err, x.files.waiting) }); err != nil {
				x.delivery.Stopped(err)
			}
		})
	}
	if err != nil {
		return err
	}
	if x.config.ExternalSubscriber {
		x.background.Go(x.shareDetour)
		return nil
	}
	return x.startSubscriber()
}

// shareDetour tells a subscriber in another process which way to take to the journal, until the exchange ends.
func (x *Exchange) shareDetour() {
	regrant := func() {
		if err := x.writer.Regrant(); err != nil {
			x.config.Log.Error("the subscriber cannot be told its way to storage", "error", err)
		}
	}
	defer x.config.Client.Detour.Watch(regrant)()
	if x.config.Client.Detour.Via() != "" { // it may have changed since the first grant
		regrant()
	}
	<-x.alive.Done()
}

// startSubscriber runs the subscriber as a goroutine.
func (x *Exchange) startSubscriber() error {
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{
		OutboxDir: x.config.OutboxDir, Client: x.client,
		Options: x.config.Delivery, Hold: x.files.hold, Lost: x.lost, Tracker: x.delivery, Waiting: x.delivery.Collector(), Log: x.config.Log,
	})
	if err != nil {
		return err
	}
	x.subscriber = p
	x.background.Go(func() {
		if err := p.Run(x.alive); err != nil {
			x.delivery.Stopped(err)
		}
	})
	return nil
}

// grant passes a permit to the subscriber.
func (x *Exchange) grant(p succession.Permit) error {
	if err := x.noteIncarnation(p.Incarnation); err != nil {
		return err
	}
	g := subscriber.NewGrant(x.config.Shards, x.outbox.OpenCount(), p.Incarnation, p.History, p.Known)
	g.Detour = x.config.Client.Detour.Via()
	return g.Write(x.config.OutboxDir)
}

// askEvery is how often an exchange that waits for storage asks again.
const askEvery = 5 * time.Millisecond

// awaitShards returns once every shard has its records up to a durable position. It also returns if giveUp says so.
func (x *Exchange) awaitShards(ctx context.Context, through uint64, giveUp func(*storagepb.JournalState) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reached := make(chan error, 1)
	go func() { reached <- x.pollShards(ctx, through) }()
	for {
		select {
		case err := <-reached:
			return err
		case <-x.failed:
			return x.Err()
		case <-time.After(progressEvery):
			if state, err := x.client.Journal(ctx); err == nil && giveUp(state) {
				return nil
			}
		}
	}
}

func (x *Exchange) pollShards(ctx context.Context, through uint64) error {
	for _, shard := range x.client.Map().Shards {
		for x.client.Map().Shard(shard.Name) != nil {
			if x.subscriber != nil {
				if slices.ContainsFunc(x.subscriber.Senders(), func(s subscriber.Stats) bool {
					return s.Shard == shard.Name && s.State == subscriber.StateRunning && s.Cursor >= through
				}) {
					break
				}
			} else if at, err := x.client.Position(ctx, shard.Name); err == nil && at.CompleteThrough >= through {
				break
			}
			if !sleep.For(ctx, askEvery) {
				return fmt.Errorf("shard %s lacks records up to %d, which the journal has: %w", shard.Name, through, ctx.Err())
			}
		}
	}
	return nil
}

package recorder

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func (r *Recorder) startTracker() (err error) {
	r.delivery, err = subscriber.NewTracker(subscriber.TrackerConfig{
		Outbox: r.outbox, Shards: r.client.Map, Lost: r.lost, OnStop: r.deliveryStopped, Log: r.config.Log,
	})
	return err
}

// startDelivery lets a subscriber, in this process or another, deliver the outbox's records once all earlier exchanges
// are fenced.
func (r *Recorder) startDelivery(isFenced bool) (err error) {
	r.background.Go(func() { r.delivery.Run(r.alive) })
	if isFenced {
		err = r.writer.Admit()
	} else {
		r.background.Go(func() {
			if err := r.writer.FenceLater(r.alive, func(err error) { r.delivery.Delayed(err, r.files.waiting) }); err != nil {
				r.delivery.Stopped(err)
			}
		})
	}
	if err != nil {
		return err
	}
	if r.config.ExternalSubscriber {
		r.background.Go(r.shareDetour)
		return nil
	}
	return r.startSubscriber()
}

// shareDetour tells a subscriber in another process which way to take to the journal, until the exchange ends.
func (r *Recorder) shareDetour() {
	regrant := func() {
		if err := r.writer.Regrant(); err != nil {
			r.config.Log.Error("the subscriber cannot be told its way to storage", "error", err)
		}
	}
	defer r.config.Client.Detour.Watch(regrant)()
	if r.config.Client.Detour.Via() != "" { // it may have changed since the first grant
		regrant()
	}
	<-r.alive.Done()
}

// startSubscriber runs the subscriber as a goroutine.
func (r *Recorder) startSubscriber() error {
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{
		OutboxDir: r.config.OutboxDir, Client: r.client,
		Options: r.config.Delivery, Hold: r.files.hold, Lost: r.lost, Tracker: r.delivery, Waiting: r.delivery.Collector(), Log: r.config.Log,
	})
	if err != nil {
		return err
	}
	r.subscriber = p
	r.background.Go(func() {
		if err := p.Run(r.alive); err != nil {
			r.delivery.Stopped(err)
		}
	})
	return nil
}

// grant passes a permit to the subscriber.
func (r *Recorder) grant(p succession.Permit) error {
	if err := r.noteIncarnation(p.Incarnation); err != nil {
		return err
	}
	g := subscriber.NewGrant(r.config.Shards, r.outbox.OpenCount(), p.Incarnation, p.History, p.Known)
	g.Detour = r.config.Client.Detour.Via()
	return g.Write(r.config.OutboxDir)
}

// askEvery is how often an exchange that waits for storage asks again.
const askEvery = 5 * time.Millisecond

// awaitShards returns once every shard has its records up to a durable position. It also returns if giveUp says so.
func (r *Recorder) awaitShards(ctx context.Context, through uint64, giveUp func(*storagepb.JournalState) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reached := make(chan error, 1)
	go func() { reached <- r.pollShards(ctx, through) }()
	for {
		select {
		case err := <-reached:
			return err
		case <-r.failed:
			return r.Err()
		case <-time.After(progressEvery):
			if state, err := r.client.Journal(ctx); err == nil && giveUp(state) {
				return nil
			}
		}
	}
}

func (r *Recorder) pollShards(ctx context.Context, through uint64) error {
	for _, shard := range r.client.Map().Shards {
		for r.client.Map().Shard(shard.Name) != nil {
			if r.subscriber != nil {
				if slices.ContainsFunc(r.subscriber.Senders(), func(s subscriber.Stats) bool {
					return s.Shard == shard.Name && s.State == subscriber.StateRunning && s.Cursor >= through
				}) {
					break
				}
			} else if at, err := r.client.Position(ctx, shard.Name); err == nil && at.CompleteThrough >= through {
				break
			}
			if !sleep.For(ctx, askEvery) {
				return fmt.Errorf("shard %s lacks records up to %d, which the journal has: %w", shard.Name, through, ctx.Err())
			}
		}
	}
	return nil
}

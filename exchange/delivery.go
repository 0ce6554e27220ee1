package exchange

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

// Bounds of the pause between attempts to fence, for an exchange that started without the shards. The pause doubles,
// with jitter.
const (
	fencePauseMin = 10 * time.Millisecond
	fencePauseMax = time.Second
)

// startDelivery lets a subscriber, in this process or another, deliver the outbox's records once all earlier exchanges
// are fenced.
func (r *recovery) startDelivery() error {
	last := r.lastIncarnation()
	r.known.Incarnation, r.known.IDs = max(last, r.incarnation), max(r.known.IDs, r.incarnation)
	if r.isTakeover() { // its outbox begins where the fenced streams end
		r.known.NeedsShards = false
	}
	if err := r.known.Store(); err != nil {
		return err
	}
	f, err := subscriber.NewTracker(subscriber.TrackerConfig{
		Outbox: r.outbox, Shards: r.config.Shards, Lost: r.lost, OnStop: r.deliveryStopped, Log: r.config.Log,
	})
	if err != nil {
		return err
	}
	r.delivery = f
	r.recovery.Drained = r.plan.route != byOutbox && f.Durable() >= r.outbox.Published() // before the grant lets a subscriber deliver
	r.background.Go(func() { f.Run(r.alive) })
	if r.incarnation == 0 {
		x := r.Exchange // the goroutine must not keep the recovery alive
		r.background.Go(func() { x.fenceLater(last) })
	} else if err := r.grant(r.incarnation, r.plan.route == byJournal); err != nil {
		return err
	}
	if r.config.ExternalSubscriber {
		return nil
	}
	return r.startSubscriber()
}

// startSubscriber runs the subscriber as a goroutine.
func (x *Exchange) startSubscriber() error {
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{
		OutboxDir: x.config.OutboxDir, Shards: x.config.Shards, Storage: subscriber.FromClient(x.client),
		Options: x.config.Delivery, Hold: x.hold, Lost: x.lost, Tracker: x.delivery, Waiting: x.delivery.Collector(), Log: x.config.Log,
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

// grant lets a subscriber deliver.
func (x *Exchange) grant(incarnation uint64, journal bool) error {
	g := subscriber.NewGrant(x.config.Shards, x.outbox.OpenCount(), incarnation, x.checkpointed)
	if journal {
		g.RequireJournal()
	}
	if err := g.Write(x.config.OutboxDir); err != nil {
		return err // fenceLater tries a higher incarnation, which Writes must not take for another exchange's
	}
	x.granted.Store(g)
	x.incarnation.Store(incarnation)
	return nil
}

// regrant changes the grant.
func (x *Exchange) regrant(change func(*subscriber.Grant)) error {
	x.granting.Lock()
	defer x.granting.Unlock()
	before := x.granted.Load()
	if before == nil {
		return fmt.Errorf("%w: they were not asked yet", ErrShards)
	}
	g := *before
	if change(&g); g.Format == before.Format && g.Journal == before.Journal && g.Known.GlobalSeq == before.Known.GlobalSeq {
		return nil
	}
	if err := g.Write(x.config.OutboxDir); err != nil {
		return err
	}
	x.granted.Store(&g)
	return nil
}

// UsesJournal reports whether records go through the journal, or will once the subscriber has begun it.
func (x *Exchange) UsesJournal() bool {
	g := x.granted.Load()
	return g != nil && g.Journal
}

// fenceLater fences all earlier exchanges after a start without the shards, and then lets a subscriber deliver. If
// outbox and shards diverge, the exchange stops.
func (x *Exchange) fenceLater(last uint64) {
	loggedAt := time.Time{}
	for pause := fencePauseMin; x.alive.Err() == nil; pause = min(2*pause, fencePauseMax) {
		fenced, oldest, err := x.tryFence(x.alive, last)
		if err == nil && x.config.Yield != nil { // the grant lets this exchange get a lease
			err = x.config.Yield(x.alive, time.Now())
		}
		if err == nil {
			err = x.grant(fenced.incarnation, fenced.wantsJournal)
		}
		x.delivery.Delayed(err, oldest)
		switch {
		case err == nil:
			x.config.Log.Info("the shards are back, and all earlier exchanges are fenced", "incarnation", fenced.incarnation)
			return
		case errors.Is(err, ErrDiverged) || errors.Is(err, ErrOccupied):
			x.delivery.Stopped(err)
			return
		case x.alive.Err() == nil && time.Since(loggedAt) >= x.config.StorageWait:
			loggedAt = time.Now()
			x.config.Log.Warn("nothing is delivered until the shards are back", "error", err)
		}
		sleep.For(x.alive, pause/2+rand.N(pause/2+1))
	}
}

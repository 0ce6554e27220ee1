package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ErrNotUpgraded means that the journal cannot begin, because a program is of a release without it, or does not answer.
var ErrNotUpgraded = errors.New("the journal cannot begin yet")

// askEvery is how often an exchange that waits for storage asks again.
const askEvery = 5 * time.Millisecond

// BeginJournal switches a cluster of an earlier release to the journal while trading goes on, and returns once it is
// open. From then on, programs of that release can neither store nor write. A new cluster begins by itself.
func (x *Exchange) BeginJournal(ctx context.Context) error {
	state, err := x.client.Journal(ctx)
	if err != nil || state.IsOpen() {
		return err
	}
	if err := x.allowJournal(ctx); err != nil {
		return err
	}
	for !state.IsOpen() {
		sleep.For(ctx, askEvery)
		if state, err = x.client.Journal(ctx); err != nil {
			return fmt.Errorf("%w: it will once the subscriber is upgraded, and every shard has all records (%w)", ErrNotUpgraded, cmp.Or(ctx.Err(), err))
		}
	}
	return x.regrant((*subscriber.Grant).RequireJournal)
}

// allowJournal lets the subscriber begin the journal, if all others are upgraded.
func (x *Exchange) allowJournal(ctx context.Context) error {
	err := x.checkMembers(ctx, true)
	if err == nil && x.config.PartnerKnowsJournal != nil {
		err = x.config.PartnerKnowsJournal(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotUpgraded, err)
	}
	return x.regrant(func(g *subscriber.Grant) { g.Journal = true })
}

// checkMembers returns an error if a member would stop at the journal's log entries. If all is set, each must answer.
func (x *Exchange) checkMembers(ctx context.Context, all bool) error {
	ctx, cancel := context.WithTimeout(ctx, clockWait)
	defer cancel()
	var g errgroup.Group
	for _, shard := range x.client.CurrentMap().Shards {
		for _, m := range shard.Members {
			g.Go(func() error {
				st, err := x.client.BriefStatus(ctx, shard.Name, m.ID)
				switch {
				case err == nil && !st.KnowsJournal:
					return fmt.Errorf("member %s of shard %s runs release %s: upgrade it", m.ID, shard.Name, st.Version)
				case !all:
					return nil
				case err == nil && st.State == client.StateLeader:
					return checkListed(&shard, st)
				}
				return err
			})
		}
	}
	return g.Wait()
}

func checkListed(shard *client.Shard, leader *storagepb.StatusResponse) error {
	for _, m := range leader.Members {
		if shard.Member(m.Id) == nil {
			return fmt.Errorf("member %s of shard %s is new to this exchange: try again", m.Id, shard.Name)
		}
	}
	return nil
}

// wantsJournal reports whether an exchange that has found these shards uses the journal without being told to.
func (x *Exchange) wantsJournal(ctx context.Context, stored *survey) bool {
	return stored.hadJournal() || stored.isNew() && !x.config.DeferJournal && x.checkMembers(ctx, false) == nil
}

// pastRollback returns a function that reports whether records may be written that release f7594b1 cannot replay. After
// a start without the shards it goes by the previous grant, until they answer. Without one, only a new cluster may.
func (x *Exchange) pastRollback() func() bool {
	if x.granted.Load() != nil {
		return x.UsesJournal
	}
	before := x.config.Init && !x.config.DeferJournal
	if g, err := subscriber.ReadGrant(x.config.OutboxDir); err == nil {
		before = g.Journal
	}
	return func() bool { return before && x.granted.Load() == nil || x.UsesJournal() }
}

// awaitShards returns once every shard has its records up to a durable position. It also returns if giveUp says so.
func (x *Exchange) awaitShards(ctx context.Context, through uint64, giveUp func(*storagepb.JournalState) bool) error {
	if !x.UsesJournal() {
		return nil
	}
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

package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// statusWait is how long a silent member delays a look at all of them.
	statusWait = 2 * time.Second
	// beginPause is how often Begin asks whether the journal is open.
	beginPause = 5 * time.Millisecond
)

// membersLevel returns the highest level, up to most, that all members that answer can follow. The error names one that holds the
// level down, and wraps errUnheard if some member was not heard.
func (c *Config) membersLevel(ctx context.Context, most feature.Level) (level feature.Level, why error) {
	ctx, cancel := c.Host.WithTimeout(ctx, statusWait)
	defer cancel()
	var mu sync.Mutex
	var unheard error
	level = most
	g, ctx := c.Host.Group(ctx)
	for _, shard := range c.Shards.CurrentMap().Shards {
		for _, m := range shard.Members {
			g.Go(func() error {
				st, err := c.Shards.BriefStatus(ctx, shard.Name, m.ID)
				mu.Lock()
				defer mu.Unlock()
				if err == nil && st.Knows() < level {
					level, why = st.Knows(), fmt.Errorf("member %s of shard %s runs release %s: upgrade it", m.ID, shard.Name, st.Version)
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
	return level, errors.Join(why, unheard)
}

var errUnheard = errors.New("a member may be of an earlier release")

// CheckFollowed returns an error unless the partner and every member say that they can follow a level.
func (c *Config) CheckFollowed(ctx context.Context, wanted feature.Level) error {
	if level, why := c.membersLevel(ctx, wanted); level < wanted || errors.Is(why, errUnheard) {
		return why
	}
	if c.PartnerLevel == nil {
		return nil
	}
	level, err := c.PartnerLevel(ctx)
	if err == nil && level < wanted {
		err = errors.New("the other exchange runs an earlier release: upgrade it")
	}
	return err
}

// Begin raises a cluster to feature.Journal while trading goes on, and returns once the journal is open.
func (w *Writer) Begin(ctx context.Context) error {
	state, err := w.Shards.Journal(ctx)
	if err != nil || state.IsOpen() {
		return err
	}
	if err := w.allowJournal(ctx); err != nil {
		return err
	}
	for !state.IsOpen() {
		w.Host.Sleep(ctx, beginPause)
		if state, err = w.Shards.Journal(ctx); err != nil {
			return fmt.Errorf("%w: it will once the subscriber is upgraded, and every shard has all records (%w)", ErrNotUpgraded, cmp.Or(ctx.Err(), err))
		}
	}
	return w.adopt(state)
}

func (w *Writer) allowJournal(ctx context.Context) error {
	if err := w.CheckFollowed(ctx, feature.Journal); err != nil {
		return fmt.Errorf("%w: %w", ErrNotUpgraded, err)
	}
	return w.amend(func(p *Permit) { p.Begin = true })
}

// adopt takes level and name from an open journal that this exchange writes.
func (w *Writer) adopt(state *journal.State) error {
	return w.amend(func(p *Permit) {
		if journal.IncarnationOf(state.Epoch) == p.Incarnation {
			p.Level, p.History = max(p.Level, state.Level()), cmp.Or(p.History, state.GetIdentity().Name())
		}
	})
}

// rise takes an open journal one step towards feature.Named. It names the journal's shard. The senders then prove and
// stamp the others. Once all have the name, a shard without it counts as foreign.
func (w *Writer) rise(ctx context.Context, state *journal.State) error {
	own, name := w.Permit(), state.GetIdentity().Name()
	switch {
	case journal.IncarnationOf(state.Epoch) != own.Incarnation:
		return nil
	case own.Level < state.Level():
		return w.adopt(state)
	case name == "" && own.History == "" && !w.DeferJournal:
		if err := w.CheckFollowed(ctx, feature.Named); err != nil {
			return err
		}
		if own.Known.GlobalSeq < state.Start && w.CheckpointEvery > 0 && w.Engine == nil {
			return nil // the senders need the next checkpoint to prove a quiet shard
		}
		name = lineage.New(w.Host.Random(), w.outbox.Published())
		if err := w.nameJournal(ctx, &storagepb.NameRequest{History: string(name), Level: uint32(feature.Named)}); err != nil {
			return err
		}
		return w.amend(func(p *Permit) { p.Level, p.History = feature.Named, name }) // at once: the shard may lose the name
	case name == "" || name != own.History || state.GetIdentity().AllNamed:
		return nil
	}
	for _, at := range w.positions(ctx, statusWait) {
		if at.GetIdentity().Name() == "" {
			return nil // its sender says why
		}
	}
	return w.nameJournal(ctx, &storagepb.NameRequest{Was: string(name), History: string(name), Level: uint32(own.Level), AllNamed: true})
}

func (c *Config) nameJournal(ctx context.Context, r *storagepb.NameRequest) error {
	ctx, cancel := c.Host.WithTimeout(ctx, callWait)
	defer cancel()
	return c.Shards.NameShard(ctx, c.Shards.JournalShard().Name, r)
}

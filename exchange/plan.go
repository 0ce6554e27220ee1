package exchange

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
)

// plan says how a start gets from its first state to its first order.
type plan struct {
	origin origin
	route  route
	// cuts allows a history cut. Only the route byShards can need one.
	cuts bool
	// begins makes the subscriber begin the journal once a start byShards is over.
	begins bool
}

// origin is where a start's first state comes from.
type origin int

const (
	fromCheckpoint origin = iota // the newest one, or an empty exchange
	fromStandby                  // a takeover; a problem that can wait must not prevent it
	afterLoss                    // Config.AcceptLoss: checkpoints and the state file may include lost records
)

// route is where a start fences, and finds the records after its first state.
type route int

const (
	byOutbox  route = iota // storage does not answer, and is fenced later
	byJournal              // no other shard is needed, unless the first state is older than the journal
	byShards               // the journal is not open, and all shards are needed
)

func originOf(c *Config, from *Standby) origin {
	switch {
	case from != nil:
		return fromStandby
	case c.AcceptLoss:
		return afterLoss
	}
	return fromCheckpoint
}

// follow sets the plan for what storage holds; nil if it does not answer.
func (r *recovery) follow(stored *survey) {
	r.stored = stored
	switch {
	case stored == nil:
		r.plan.route = byOutbox
	case stored.journal.IsOpen():
		r.plan.route = byJournal
	default:
		r.plan.route = byShards
		// Without a journal, nothing after a gap was durable. With one, all of it was final.
		r.plan.cuts = r.config.AcceptLoss || r.isTakeover() && !stored.hadJournal()
	}
}

func (r *recovery) isTakeover() bool { return r.plan.origin == fromStandby }

// sealIfLost changes the route to byShards if the journal lacks acknowledged records, or a person says that some are lost.
func (r *recovery) sealIfLost(ctx context.Context) error {
	if r.plan.route != byJournal || r.plan.origin != afterLoss && !r.journalLost(ctx) {
		return nil
	}
	if err := r.agree(ctx); err != nil {
		return err
	}
	if err := r.checkVacant(ctx, r.stored, r.config.StorageWait); err != nil {
		return err
	}
	r.config.Log.Warn("the journal may lack records, so this start compares all shards", "journal", r.stored.journal.End, "outbox", r.outbox.Published())
	_, err := readEnds(ctx, r.client, r.config.StorageWait) // nobody could trade on a sealed journal while one is away
	if err == nil {
		err = journalOf(r.client, r.lastIncarnation()+1, r.config.StorageWait).Seal(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	r.seat.checked = r.lastIncarnation() + 1 // the seal's
	return r.survey(ctx)
}

// glanceWait is how long a start waits for shards that it can do without.
const glanceWait = 250 * time.Millisecond

// journalLost reports whether the outbox or a shard has seen the journal go further, as with an old copy of its volume.
// A takeover has no time to ask the shards, and its standby has seen as much as they have.
func (r *recovery) journalLost(ctx context.Context) bool {
	seen := acknowledged(r.history)
	if !r.isTakeover() {
		for _, at := range r.positions(ctx, glanceWait) {
			seen = max(seen, at.GetCompleteThrough())
		}
	}
	if seen <= r.stored.journal.End {
		return false
	}
	now, err := journalOf(r.client, 0, r.config.StorageWait).Storage.State(ctx) // another exchange may be writing
	return err == nil && seen > now.End
}

// checkFinal returns an error if storage knows that more records were final than are left.
func (r *recovery) checkFinal() error {
	final, left := r.stored.journal.End, max(r.stored.globalSeq(), r.outbox.Published())
	for _, end := range r.stored.ends {
		final = max(final, end.CompleteThrough)
	}
	if final <= left || r.config.AcceptLoss {
		return nil
	}
	return fmt.Errorf("%w: records %d to %d were durable, and are lost with the journal: bring back the outbox that has them, or "+journal.AdviceAcceptLoss,
		ErrDiverged, left+1, final)
}

// survey asks storage, without which the start cannot go on.
func (r *recovery) survey(ctx context.Context) error {
	stored, err := takeSurvey(ctx, r.client, r.config.StorageWait)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	r.follow(stored)
	return nil
}

// replaysOutbox reports whether the outbox has every record after the first state.
func (r *recovery) replaysOutbox() bool {
	return r.plan.route == byOutbox || r.plan.route == byJournal && r.after() < r.stored.journal.Start && r.shardsNeeded() == ""
}

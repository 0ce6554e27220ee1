package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/sharedcall"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
)

// Read returns a view of the store. By default it is linearizable: it shows everything
// that was acknowledged before the call. Only the leader can serve it; other members
// return CODE_NOT_LEADER. With stale set, the view shows what this member has applied.
func (r *Replica) Read(ctx context.Context, stale bool) (*statemachine.View, error) {
	return r.ReadSince(ctx, stale, time.Time{})
}

// ReadSince is like Read, but a linearizable view need only show writes acknowledged before
// the given time. If a quorum has accepted heartbeats since, it needs no round trip.
func (r *Replica) ReadSince(ctx context.Context, stale bool, since time.Time) (*statemachine.View, error) {
	if r.closed.Load() {
		return nil, unavailable("the node is stopping")
	}
	if err := r.checkServes(); err != nil {
		return nil, err
	}
	if !stale && !r.leadsAlone(ctx) {
		if err := r.awaitLinearizable(ctx, since); err != nil {
			return nil, err
		}
	}
	if v := r.machine.View(); v != nil {
		return v, nil
	}
	return nil, unavailable("the node is stopping")
}

// leadsAlone reports whether this node leads as the only voter, and has applied all that is committed. Nobody else can be elected,
// so a read needs no round of Raft.
func (r *Replica) leadsAlone(ctx context.Context) bool {
	hasBarrier := r.check.term.Load() == r.raft().CurrentTerm() // see verifyLead
	if !hasBarrier || !r.IsLeader() || onlyFollows(ctx) || !r.isOnlyVoter() {
		return false
	}
	committed := r.raft().CommitIndex()
	applied, _ := r.machine.Applied()
	return applied >= committed
}

func (r *Replica) isOnlyVoter() bool {
	f := r.raft().GetConfiguration()
	isOtherVoter := func(s raft.Server) bool { return s.Suffrage == raft.Voter && string(s.ID) != r.cfg.ID }
	return f.Error() == nil && !slices.ContainsFunc(f.Configuration().Servers, isOtherVoter)
}

// awaitLinearizable confirms that this node was the leader at some instant after since (after the call, if since is
// zero). Then it waits until everything committed by that instant is applied.
func (r *Replica) awaitLinearizable(ctx context.Context, since time.Time) error {
	return r.whileInOffice(ctx, func(ctx context.Context) error { return r.awaitCommitted(ctx, since) })
}

func (r *Replica) awaitCommitted(ctx context.Context, since time.Time) error {
	if since.IsZero() || !r.followedSince(since) {
		if err := r.confirmLead(ctx); err != nil {
			return err
		}
	}
	index, err := r.lastShown(r.raft().CommitIndex())
	if err != nil {
		return err
	}
	return r.awaitApplied(ctx, index)
}

// followedSince reports whether a quorum has accepted a heartbeat of the current term that was sent after since. It is
// false until verifyLead has completed the term's barrier.
func (r *Replica) followedSince(since time.Time) bool {
	term := r.raft().CurrentTerm()
	f := r.raft().GetConfiguration()
	if r.check.term.Load() != term || f.Error() != nil {
		return false
	}
	voters := votersOf(f.Configuration().Servers)
	follow := 0
	for _, s := range voters {
		if string(s.ID) == r.cfg.ID || r.transport.Progress(s.ID, term).Followed.After(since) {
			follow++
		}
	}
	return follow > len(voters)/2
}

// lastShown returns the index of the last entry, up to index, that Raft hands to the state machine. Callers can wait
// only for such an entry: the no-op that begins a leader's term is never applied.
func (r *Replica) lastShown(index uint64) (uint64, error) {
	for ; index > 0; index-- {
		var l raft.Log
		err := r.logs.GetLog(index, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			return 0, nil // a snapshot covers it, and the store is never behind a snapshot
		}
		if err != nil {
			return 0, err
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			return index, nil
		}
	}
	return 0, nil
}

// Applied returns the index of the last entry that a stale Read shows, and a channel that is closed when it grows.
func (r *Replica) Applied() (uint64, <-chan struct{}) { return r.machine.Applied() }

func (r *Replica) awaitApplied(ctx context.Context, index uint64) error {
	for {
		applied, changed := r.machine.Applied()
		if applied >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-r.ctx.Done():
			return unavailable("the node is stopping")
		}
	}
}

// confirmLead asks a quorum whether this node leads. All calls that arrive during one check share the next.
func (r *Replica) confirmLead(ctx context.Context) error { return r.check.Do(ctx, r.verifyLead) }

// verifyLead begins each term with a barrier: until an entry of its own term is
// committed, a leader does not know how far earlier leaders have committed.
func (r *Replica) verifyLead() error {
	r.gate.RLock()
	if r.closed.Load() {
		r.gate.RUnlock()
		return unavailable("the node is stopping")
	}
	i := r.current.Load()
	ra, term := i.raft, i.raft.CurrentTerm()
	var barrier raft.Future
	if r.check.term.Load() != term {
		barrier = ra.Barrier(r.cfg.ApplyTimeout)
		r.pending.Add(1)
	}
	r.gate.RUnlock()
	if barrier != nil {
		err := i.await(barrier)
		r.pending.Add(-1)
		if err != nil {
			return r.rpcErrorOf(err)
		}
		r.check.term.Store(term)
	}
	defer r.transport.Hurry()()
	// VerifyLeader alone proves too little: it counts learners, and answers to requests that were sent before the read.
	// It also waits for ever for a voter that is removed meanwhile.
	for began := time.Now(); r.raft().CurrentTerm() == term; {
		if err := i.awaitUntil(ra.VerifyLeader(), time.After(r.cfg.HeartbeatTimeout)); err != nil {
			return r.rpcErrorOf(err)
		}
		if r.followedSince(began) {
			return nil
		}
	}
	return r.notLeader()
}

// leaderCheck is the state of confirmLead.
type leaderCheck struct {
	sharedcall.Call
	term atomic.Uint64 // the last term with a completed barrier; only verifyLead sets it
}

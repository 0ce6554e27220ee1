package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// failover implements fast failover: it replaces a leader whose process has died without waiting for the heartbeat
// timeout. When a process dies, its connections are reset and its port refuses new ones. A leader that is slow, paused,
// cut off or has lost a connection shows at most one of these two signs. DESIGN.md has the argument.
type failover struct{ r *Replica }

// leadership is a leader and its term.
type leadership struct {
	id      raft.ServerID
	address raft.ServerAddress
	term    uint64
}

// watch calls an election whenever the leader's process has died. It runs until the
// replica is closed.
func (f failover) watch() {
	r := f.r
	for {
		select {
		case <-r.transport.Silent():
		case <-r.ctx.Done():
			return
		}
		if l, follows := f.follows(); follows && !r.transport.HasStreamFrom(l.id) {
			if err := f.tryFailover(l); err != nil {
				r.cfg.Logger.Info("the leader has stopped sending; its heartbeat timeout decides", "leader", l.id, "reason", err)
			}
		}
	}
}

// tryFailover calls an election once, if the leader is gone and the other voters agree and yield to this member.
// After that, and whenever anything is in doubt, the heartbeat timeouts decide.
func (f failover) tryFailover(l leadership) error {
	r := f.r
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.HeartbeatTimeout/2)
	defer cancel()
	if err := f.findGone(ctx, l); err != nil {
		return err
	}
	if err := f.askOthers(l); err != nil {
		return err
	}
	if err := errors.Join(ctx.Err(), f.hasLost(l)); err != nil {
		return err
	}
	r.cfg.Logger.Info("the leader's process has ended: calling an election", "leader", l.id, "term", l.term)
	r.metrics.failovers.Inc()
	r.transport.CallElection(ctx, raft.ServerID(r.cfg.ID))
	return nil
}

// follows returns the leadership that the member follows, or false if there is none.
func (f failover) follows() (leadership, bool) {
	ra := f.r.raft()
	l := leadership{term: ra.CurrentTerm()}
	l.address, l.id = ra.LeaderWithID()
	return l, l.id != "" && ra.State() == raft.Follower
}

var (
	errFollowsOther = errors.New("the member does not follow that leader any more")
	errStillSends   = errors.New("the leader still sends")
	errLongSilent   = errors.New("the leader has been silent for half a heartbeat timeout")
	errNoVote       = errors.New("the member has no vote")
)

// hasLost returns nil if the member still follows the leader, which has stopped sending, and has heard from it within
// half a heartbeat timeout. For the remaining half, Raft on this member neither starts an election nor grants a vote.
func (f failover) hasLost(l leadership) error {
	now, follows := f.follows()
	switch {
	case !follows || now != l:
		return errFollowsOther
	case f.r.transport.HasStreamFrom(l.id):
		return errStillSends
	case time.Since(f.r.raft().LastContact()) >= f.r.cfg.HeartbeatTimeout/2:
		return errLongSilent
	}
	return nil
}

const (
	probePauseMin = time.Millisecond
	probePauseMax = 20 * time.Millisecond
)

// findGone returns nil if the member has lost the leader and the leader's address refuses connections. When a process
// dies, these two signs do not appear at the same instant, so it repeats both checks while ctx allows.
func (f failover) findGone(ctx context.Context, l leadership) error {
	for pause := probePauseMin; ; pause = min(2*pause, probePauseMax) {
		err := f.hasLost(l)
		if err == nil {
			if err = f.r.transport.Probe(ctx, l.address); err == nil {
				return f.hasLost(l)
			}
		}
		if !errors.Is(err, errStillSends) && !errors.Is(err, transport.ErrHungUp) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}

// candidate returns this member, after Raft has handled everything that the leader sent.
func (f failover) candidate() (transport.Candidate, error) {
	// Raft answers after it has handled all earlier messages.
	i := f.r.current.Load()
	if err := i.await(i.raft.VerifyLeader()); !errors.Is(err, raft.ErrNotLeader) {
		return transport.Candidate{}, errFollowsOther
	}
	index := i.raft.LastIndex()
	term, err := f.r.logs.TermAt(index)
	return transport.Candidate{ID: raft.ServerID(f.r.cfg.ID), LastIndex: index, LastTerm: term}, err
}

// askOthers returns nil if a majority of the voters, this one included, have lost the
// leader and yield to this member, and none objects.
func (f failover) askOthers(l leadership) error {
	r := f.r
	own, err := f.candidate()
	if err != nil {
		return err
	}
	c := r.raft().GetConfiguration()
	if err := c.Error(); err != nil {
		return err
	}
	voters := votersOf(c.Configuration().Servers)
	others := slices.DeleteFunc(slices.Clone(voters), func(s raft.Server) bool { return s.ID == own.ID || s.ID == l.id })
	if _, votes := find(voters, r.cfg.ID); !votes {
		return errNoVote
	}
	answers := make(chan error, len(others))
	for _, s := range others {
		go func() { answers <- r.transport.AskToYield(s.Address, l.id, l.term, own, r.cfg.HeartbeatTimeout/3) }()
	}
	agreed := 1
	var silent error
	for range others {
		switch err := <-answers; {
		case err == nil:
			agreed++
		case errors.Is(err, transport.ErrObjection):
			return err
		default:
			silent = err
		}
	}
	if agreed < len(voters)/2+1 {
		return fmt.Errorf("%d of %d voters agree: %w", agreed, len(voters), silent)
	}
	return nil
}

// yieldsTo implements peers.YieldsTo.
func (f failover) yieldsTo(ctx context.Context, leader raft.ServerID, term uint64, c transport.Candidate) (bool, error) {
	l, follows := f.follows()
	if !follows {
		return false, status.Errorf(codes.FailedPrecondition, "member %s follows no leader", f.r.cfg.ID)
	}
	if l.id != leader || l.term != term {
		return false, nil
	}
	// The candidate's timeout is twice this one, so an objection reaches it in time.
	ctx, cancel := context.WithTimeout(ctx, f.r.cfg.HeartbeatTimeout/6)
	defer cancel()
	if err := f.findGone(ctx, l); err != nil {
		f.r.cfg.Logger.Info("another member has lost the leader", "member", c.ID, "leader", l.id, "here", err)
		return false, nil
	}
	own, err := f.candidate()
	return err == nil && c.Precedes(own), err
}

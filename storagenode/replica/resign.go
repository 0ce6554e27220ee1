package replica

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// resignation lets a leader go without the help of its disk. Raft's main loop may be waiting for a write. It then
// neither begins a transfer nor notices a new term, while its heartbeats go on.
type resignation struct {
	underWay atomic.Bool   // proposals are refused
	term     atomic.Uint64 // the last term that the member has resigned from
	office   atomic.Pointer[office]
}

// office ends at the member's next resignation. Callers that wait for the disk then leave for the new leader.
type office struct {
	ctx context.Context
	end context.CancelFunc
}

// renew ends the office, and begins the next.
func (s *resignation) renew() {
	ctx, end := context.WithCancel(context.Background())
	if old := s.office.Swap(&office{ctx, end}); old != nil {
		old.end()
	}
}

// state returns Raft's state, but Follower if Raft has yet to notice a resignation.
func (r *Replica) state() raft.RaftState {
	ra := r.raft()
	if state := ra.State(); state != raft.Leader || ra.CurrentTerm() != r.resignation.term.Load() {
		return state
	}
	return raft.Follower
}

// resign is TransferLeadership for a leader with a slow disk. It sends the message that Raft would send.
func (r *Replica) resign(ctx context.Context, term uint64, to raft.Server) error {
	if !r.transferring.TryLock() {
		return unavailable("member %s is handing leadership over already", r.cfg.ID)
	}
	defer r.transferring.Unlock()
	r.resignation.underWay.Store(true)
	defer r.resignation.underWay.Store(false)
	for last := uint64(0); last != r.raft().LastIndex(); { // Raft may still have proposals in its queue
		last = r.raft().LastIndex()
		if err := r.pause(ctx); err != nil {
			return err
		}
		if err := r.awaitMatch(ctx, to); err != nil {
			return err
		}
	}
	if !r.IsLeader() || r.raft().CurrentTerm() != term {
		return r.notLeader()
	}
	if err := r.transport.AskToLead(raft.ServerID(r.cfg.ID), to); err != nil {
		return err
	}
	for {
		// The successor now refuses this term's heartbeats, so Raft steps down as soon as it runs.
		if st, err := r.statusOf(ctx, string(to.Address)); err == nil && st.Id == string(to.ID) && st.Term > term {
			break
		}
		if err := r.pause(ctx); err != nil {
			return unavailable("member %s has called no election", to.ID)
		}
	}
	r.placement.rest(restAfterSlowDisk)
	r.resignation.term.Store(term)
	r.resignation.renew()
	r.leadEnded()
	return nil
}

// whileInOffice runs wait on a leader, and interrupts it if the leader resigns.
func (r *Replica) whileInOffice(ctx context.Context, wait func(context.Context) error) error {
	office := r.resignation.office.Load().ctx
	if !r.IsLeader() || onlyFollows(ctx) {
		return r.notLeader()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(office, cancel)()
	err := wait(ctx)
	if err != nil && office.Err() != nil {
		return r.notLeader()
	}
	return err
}

package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

const (
	membershipTimeout = 10 * time.Second
	transferPause     = 5 * time.Millisecond
)

// IsLeader reports whether this node believes that it is the leader.
func (r *Replica) IsLeader() bool { return r.state() == raft.Leader }

type followerKey struct{}

// AsFollower makes a context's proposals, membership changes and linearizable reads fail with CODE_NOT_LEADER, even if
// the member is elected meanwhile.
func AsFollower(ctx context.Context) context.Context {
	return context.WithValue(ctx, followerKey{}, true)
}

func onlyFollows(ctx context.Context) bool { return ctx.Value(followerKey{}) != nil }

// Leader returns the leader's id and address, or "" if no leader is known.
func (r *Replica) Leader() (id, address string) {
	a, i := r.raft().LeaderWithID()
	if string(i) == r.cfg.ID && !r.IsLeader() {
		return "", ""
	}
	return string(i), string(a)
}

func invalid(format string, args ...any) *rpcerr.Error {
	return rpcerr.New(storagepb.Code_CODE_INVALID, format, args...)
}

// members returns the current membership and its Raft index.
func (r *Replica) members(ctx context.Context) ([]raft.Server, uint64, error) {
	if err := r.awaitLinearizable(ctx, time.Time{}); err != nil {
		return nil, 0, err
	}
	// Read the index first. If the membership changes in between, the index is older than
	// the list, and a change based on it is refused.
	index := r.machine.Membership().Index
	f := r.raft().GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, 0, r.rpcErrorOf(err)
	}
	return f.Configuration().Servers, index, nil
}

func find(servers []raft.Server, id string) (raft.Server, bool) {
	for _, s := range servers {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// change makes one membership change if index is still the membership's index. prev is
// the index that the caller expects, 0 for any.
func (r *Replica) change(index, prev uint64, do func(ra *raft.Raft, prev uint64) raft.IndexFuture) (uint64, error) {
	if prev != 0 && prev != index {
		return 0, invalid("the membership has changed: its index is %d, not %d; look again and repeat", index, prev)
	}
	i := r.current.Load()
	f := do(i.raft, index)
	if err := i.await(f); err != nil {
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
			return 0, r.notLeader()
		}
		return 0, invalid("membership of shard %s: %v", r.cfg.Shard, err)
	}
	return f.Index(), nil
}

// AddLearner adds a member without a vote and returns the membership's index. It is
// idempotent.
func (r *Replica) AddLearner(ctx context.Context, id, address string, prev uint64) (uint64, error) {
	if id == "" || address == "" {
		return 0, invalid("id %q, address %q: name both", id, address)
	}
	servers, index, err := r.members(ctx)
	if err != nil {
		return 0, err
	}
	for _, s := range servers {
		switch sameID, sameAddress := string(s.ID) == id, string(s.Address) == address; {
		case sameID && sameAddress:
			return index, nil
		case sameID && s.Suffrage == raft.Voter:
			return 0, invalid("member %s is a voter at %s: remove it first", id, s.Address)
		case sameAddress:
			return 0, invalid("address %s is that of member %s", address, s.ID)
		}
	}
	return r.change(index, prev, func(ra *raft.Raft, prev uint64) raft.IndexFuture {
		return ra.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), prev, membershipTimeout)
	})
}

// Promote makes a learner a voter. It fails until the learner has caught up: a voter that
// lags raises the quorum but cannot help to reach it.
func (r *Replica) Promote(ctx context.Context, id string, prev uint64) (uint64, error) {
	servers, index, err := r.members(ctx)
	if err != nil {
		return 0, err
	}
	s, ok := find(servers, id)
	switch {
	case !ok:
		return 0, rpcerr.New(storagepb.Code_CODE_NOT_FOUND, "no member %s in shard %s: add it as a learner first", id, r.cfg.Shard)
	case s.Suffrage == raft.Voter:
		return index, nil
	}
	why := r.behind(id)
	if why == "" && !r.transport.Progress(s.ID, r.raft().CurrentTerm()).CaughtUp { // it may still abstain from elections
		why = "it lacks committed entries"
	}
	if why != "" {
		if _, err := r.statusOf(ctx, string(s.Address)); err != nil {
			why += fmt.Sprintf(" (asked at %s: %v)", s.Address, err)
		}
		return 0, unavailable("learner %s has not caught up: %s", id, why)
	}
	return r.change(index, prev, func(ra *raft.Raft, prev uint64) raft.IndexFuture {
		f := ra.AddVoter(s.ID, s.Address, prev, membershipTimeout)
		// Raft ignores the learner's acknowledgement if it comes early, so give it another entry to acknowledge.
		ra.Barrier(membershipTimeout)
		return f
	})
}

// Remove removes a member from the shard. It fails for the leader, and if the remaining
// voters could not reach a quorum at the moment.
func (r *Replica) Remove(ctx context.Context, id string, prev uint64) (uint64, error) {
	servers, index, err := r.members(ctx)
	if err != nil {
		return 0, err
	}
	s, ok := find(servers, id)
	switch {
	case !ok:
		return 0, rpcerr.New(storagepb.Code_CODE_NOT_FOUND, "no member %s in shard %s", id, r.cfg.Shard)
	case id == r.cfg.ID:
		return 0, invalid("member %s leads the shard: transfer leadership before it is removed", id)
	case s.Suffrage == raft.Voter:
		if why := r.quorumWithout(servers, id, true); why != "" {
			return 0, invalid("member %s stays: %s", id, why)
		}
	}
	return r.change(index, prev, func(ra *raft.Raft, prev uint64) raft.IndexFuture {
		return ra.RemoveServer(s.ID, prev, membershipTimeout)
	})
}

// progress reports whether a member has stopped answering this leader, and by how many log entries it lags.
func (r *Replica) progress(id string) (silent bool, lag uint64) {
	if id == r.cfg.ID {
		return false, 0
	}
	p := r.transport.Progress(raft.ServerID(id), r.raft().CurrentTerm())
	return p.Contact.IsZero() || time.Since(p.Contact) > 2*r.cfg.HeartbeatTimeout, lagOf(r.raft().LastIndex(), p.Match)
}

// behind says why a member has not caught up, or "".
func (r *Replica) behind(id string) string {
	silent, lag := r.progress(id)
	switch {
	case silent:
		return "it does not answer"
	case lag > r.cfg.CaughtUpEntries:
		return fmt.Sprintf("it lacks %d entries of the log", lag)
	}
	return ""
}

func lagOf(last, match uint64) uint64 { return last - min(match, last) }

// quorumWithout says why the voters other than id could not reach a quorum, or "". If
// removed is set, id does not count as a voter.
func (r *Replica) quorumWithout(servers []raft.Server, id string, removed bool) string {
	voters, fit := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter || removed && string(s.ID) == id {
			continue
		}
		voters++
		if string(s.ID) != id && r.behind(string(s.ID)) == "" {
			fit++
		}
	}
	if quorum := voters/2 + 1; fit < quorum {
		return fmt.Sprintf("without it %d of %d voters are there and up to date, and %d are needed", fit, voters, quorum)
	}
	return ""
}

// TransferLeadership hands leadership to the voter with the given id, or to the best
// successor if id is empty. It returns the new leader's id once another member
// leads. ctx bounds the wait.
func (r *Replica) TransferLeadership(ctx context.Context, id string) (string, error) {
	// Raft can get stuck if a transfer begins before the last one has ended.
	if !r.transferring.TryLock() {
		return "", unavailable("member %s is handing leadership over already", r.cfg.ID)
	}
	defer r.transferring.Unlock()
	servers, _, err := r.members(ctx)
	if err != nil {
		return "", err
	}
	target, err := r.successor(servers, id)
	if err != nil {
		return "", err
	}
	if err := r.awaitMatch(ctx, target); err != nil {
		return "", err
	}
	i := r.current.Load()
	if err := i.await(i.raft.LeadershipTransferToServer(target.ID, target.Address)); err != nil {
		return "", unavailable("leadership was not handed to %s: %v", target.ID, err)
	}
	r.placement.rest(restAfterTransfer)
	return r.awaitOtherLeader(ctx)
}

func (r *Replica) successor(servers []raft.Server, id string) (raft.Server, error) {
	if id != "" {
		s, ok := find(servers, id)
		switch {
		case !ok:
			return s, rpcerr.New(storagepb.Code_CODE_NOT_FOUND, "no member %s in shard %s", id, r.cfg.Shard)
		case s.Suffrage != raft.Voter:
			return s, invalid("member %s is a learner: promote it first", id)
		case id == r.cfg.ID:
			return s, invalid("member %s leads already", id)
		}
		return s, nil
	}
	var best raft.Server
	var match uint64
	for _, s := range servers {
		if s.Suffrage != raft.Voter || string(s.ID) == r.cfg.ID || r.behind(string(s.ID)) != "" {
			continue
		}
		p := r.transport.Progress(s.ID, r.raft().CurrentTerm())
		if best.ID == "" || cmp.Or(cmp.Compare(r.placement.handicap(s.ID), r.placement.handicap(best.ID)), cmp.Compare(match, p.Match)) < 0 {
			best, match = s, p.Match
		}
	}
	if best.ID == "" {
		return best, unavailable("no other voter of shard %s is there and up to date", r.cfg.Shard)
	}
	return best, nil
}

// awaitMatch waits until the successor has caught up. Raft accepts no entries during a
// leadership transfer, so the transfer must be short. The successor must also acknowledge
// everything that the log holds now: if it accepts no entries, the library may wait for
// it forever.
func (r *Replica) awaitMatch(ctx context.Context, s raft.Server) error {
	last := r.raft().LastIndex()
	for {
		why := r.behind(string(s.ID))
		if match := r.transport.Progress(s.ID, r.raft().CurrentTerm()).Match; why == "" && match < last {
			why = fmt.Sprintf("it has taken entries up to %d of %d", match, last)
		}
		if why == "" {
			return nil
		}
		if err := r.pause(ctx); err != nil {
			return unavailable("leadership stays: member %s: %s", s.ID, why)
		}
	}
}

func (r *Replica) awaitOtherLeader(ctx context.Context) (string, error) {
	for {
		if id, _ := r.Leader(); id != "" && id != r.cfg.ID {
			return id, nil
		}
		if err := r.pause(ctx); err != nil {
			return "", unavailable("member %s gave leadership up, and no other leads yet", r.cfg.ID)
		}
	}
}

func (r *Replica) pause(ctx context.Context) error {
	timer := time.NewTimer(transferPause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// statusOf asks the member at address for its status.
func (r *Replica) statusOf(ctx context.Context, address string) (*storagepb.StatusResponse, error) {
	conn, err := r.transport.Conn(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(transport.WithIdentity(ctx, r.cfg.Cluster, r.cfg.Shard), r.cfg.Transport.VoteTimeout)
	defer cancel()
	return storagepb.NewAdminClient(conn).Status(ctx, &storagepb.StatusRequest{Brief: true})
}

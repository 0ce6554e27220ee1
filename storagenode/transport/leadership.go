package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var errTermEnded = errors.New("not sent: the request's term has ended")

// instance returns the member's Raft instance, nil if it is unknown.
func (t *Transport) instance() *raft.Raft {
	if t.opts.Raft == nil {
		return nil
	}
	return t.opts.Raft()
}

// term returns the member's current term, 0 if it is unknown.
func (t *Transport) term() uint64 {
	if ra := t.instance(); ra != nil {
		return ra.CurrentTerm()
	}
	return 0
}

// checkTerm returns an error if the member has left the term of a request that it is about to send. The library's
// replicators read the log entry by entry, and outlive their leadership. If the next leader overwrites the log
// meanwhile, a request mixes both logs, and a follower that is still in the old term accepts it. The member raises its
// term before its log changes, so a finished request of the current term comes from one log.
func (t *Transport) checkTerm(term uint64) error {
	if t.term() > term {
		return errTermEnded
	}
	return nil
}

// The pause between the heartbeats of awaitReturn doubles within these bounds.
const (
	returnPauseMin = 10 * time.Millisecond
	returnPauseMax = 200 * time.Millisecond
)

// awaitReturn delays the error of a failed call until the follower answers a heartbeat, or this member stops
// replicating to it. The library doubles its pause after each error, up to 10 s, and nothing ends that pause. This way
// an outage of any length is one error. A follower that answers heartbeats but fails to store entries still gets the
// growing pauses. It sends heartbeats of its own, because the library's are rare if the heartbeat timeout is long.
func (t *Transport) awaitReturn(id raft.ServerID, target raft.ServerAddress, header raft.RPCHeader, term uint64) {
	beat := &raft.AppendEntriesRequest{RPCHeader: header, Term: term}
	for pause := returnPauseMin; t.replicates(id, target, term); pause = min(2*pause, returnPauseMax) {
		calls, p, err := t.member(id, target)
		if err != nil {
			return
		}
		if _, err := p.appends.call(calls, p.raft, t.messages(beat), t.opts.HeartbeatTimeout); err == nil || !sleep.For(calls, pause) {
			return
		}
	}
}

// replicates reports whether this member leads in the term, and has the follower at that address.
func (t *Transport) replicates(id raft.ServerID, target raft.ServerAddress, term uint64) bool {
	ra := t.instance()
	if ra == nil || ra.State() != raft.Leader || ra.CurrentTerm() != term {
		return false
	}
	f := ra.GetConfiguration()
	return f.Error() == nil && slices.ContainsFunc(f.Configuration().Servers, func(s raft.Server) bool { return s.ID == id && s.Address == target })
}

// AskToLead makes a voter call an election at once. from is this member, which leads.
func (t *Transport) AskToLead(from raft.ServerID, to raft.Server) error {
	return t.TimeoutNow(to.ID, to.Address, &raft.TimeoutNowRequest{RPCHeader: t.header(from)}, new(raft.TimeoutNowResponse))
}

// DialMember connects to the other member that has this id or address. It refuses any other name.
func (t *Transport) DialMember(ctx context.Context, name string) (net.Conn, error) {
	var members []raft.Server
	if ra := t.instance(); ra != nil {
		members = ra.GetConfiguration().Configuration().Servers
	}
	for _, s := range members {
		if s.Address != t.LocalAddr() && (string(s.ID) == name || string(s.Address) == name) {
			return t.hosts.Dial(ctx, string(s.Address))
		}
	}
	return nil, rpcerr.New(storagepb.Code_CODE_NOT_FOUND, "shard %s has no other member %.80q", t.opts.Shard, name)
}

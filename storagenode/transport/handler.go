package transport

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Handler is the member that receives a transport's messages. Its methods are called from
// many goroutines.
type Handler interface {
	// Admit returns an error if Raft must not see a message of this term.
	Admit(term uint64, from raft.ServerID) error
	// Refused is called with every error that a peer returns.
	Refused(err error)

	// HasSnapshot reports whether the log holds the snapshot's last entry, and so
	// everything before it. If it returns an error, the snapshot must not be installed.
	HasSnapshot(index, term uint64) (bool, error)
	// ReceiveSnapshot is snapshots.Store.Receive.
	ReceiveSnapshot(r io.Reader, size int64, want func(held []snapshots.Held, size int64) error) (token []byte, release func(), err error)
	// AfterInstall checks the member after an attempt to install a snapshot, and returns an error if it cannot go on.
	// Raft gets no entries meanwhile. A node that is stopping skips it.
	AfterInstall(index uint64) error

	// YieldsTo reports whether the member has lost the leader too and lets the candidate call an election. It returns
	// an error if the member does not know.
	YieldsTo(ctx context.Context, leader raft.ServerID, term uint64, c Candidate) (bool, error)
}

// SetHandler sets the handler. Before that, the transport refuses snapshots.
func (t *Transport) SetHandler(h Handler) { t.handler.Store(&h) }

var errStarting = status.Error(codes.Unavailable, "the node is starting")

// admit asks the handler. Without one it admits every message.
func (t *Transport) admit(term uint64, from *storagepb.RPCHeader) error {
	if h := t.handler.Load(); h != nil {
		return (*h).Admit(term, raft.ServerID(from.GetId()))
	}
	return nil
}

// noteRefused passes a non-nil err to the handler, and returns err.
func (t *Transport) noteRefused(err error) error {
	if h := t.handler.Load(); err != nil && h != nil {
		(*h).Refused(err)
	}
	return err
}

// Candidate is a voter that wants to replace a leader whose process has died.
type Candidate struct {
	ID        raft.ServerID
	LastIndex uint64 // of its log
	LastTerm  uint64
}

// Precedes reports whether c should be the candidate rather than other. The longer log
// wins, then the lower id. Of any two candidates, one precedes the other.
func (c Candidate) Precedes(other Candidate) bool {
	switch {
	case c.LastTerm != other.LastTerm:
		return c.LastTerm > other.LastTerm
	case c.LastIndex != other.LastIndex:
		return c.LastIndex > other.LastIndex
	}
	return c.ID < other.ID
}

// ErrObjection is the answer of a voter that opposes a candidate's fast failover.
var ErrObjection = errors.New("another voter still reaches the leader, or is a candidate itself")

// AskToYield asks a voter whether c may replace the leader of a term. It returns nil if the voter agrees and
// ErrObjection if it objects. Any other error means that the voter does not know or did not answer in time.
func (t *Transport) AskToYield(target raft.ServerAddress, leader raft.ServerID, term uint64, c Candidate, timeout time.Duration) error {
	calls, p, err := t.peer(target)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.inGroup(calls), timeout)
	defer cancel()
	answer, err := p.raft.LeaderLost(ctx, &storagepb.LeaderLostRequest{
		Header: headerToProto(t.header(c.ID)), Term: term, LeaderId: []byte(leader), LastLogIndex: c.LastIndex, LastLogTerm: c.LastTerm,
	})
	if err == nil && !answer.Agreed {
		return ErrObjection
	}
	return t.noteRefused(err)
}

// LeaderLost serves storagepb.RaftTransportServer.
func (s *transportService) LeaderLost(ctx context.Context, m *storagepb.LeaderLostRequest) (*storagepb.LeaderLostResponse, error) {
	if err := s.t.admit(m.Term, m.Header); err != nil {
		return nil, err
	}
	h := s.t.handler.Load()
	if h == nil {
		return nil, errStarting
	}
	agreed, err := (*h).YieldsTo(ctx, raft.ServerID(m.LeaderId), m.Term, Candidate{ID: raft.ServerID(m.Header.GetId()), LastIndex: m.LastLogIndex, LastTerm: m.LastLogTerm})
	if err != nil {
		return nil, err
	}
	return &storagepb.LeaderLostResponse{Agreed: agreed}, nil
}

package replica

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

func abstains(err error) bool { return err != nil && strings.Contains(err.Error(), "does not vote") }

// wantVote asks r for its vote in a term, for a candidate whose log ends at last.
func wantVote(t *testing.T, r *Replica, term, last uint64, want bool) {
	t.Helper()
	tr, _ := servePeer(t, transport.Options{VoteTimeout: r.cfg.Transport.VoteTimeout})
	var resp raft.RequestVoteResponse
	err := tr.RequestVote("m0", r.transport.LocalAddr(), &raft.RequestVoteRequest{
		RPCHeader: headerOf("m1"), Term: term, LastLogIndex: last, LastLogTerm: term - 1, LeadershipTransfer: true,
	}, &resp)
	if resp.Granted != want || abstains(err) == want {
		t.Fatalf("granted: %t, want %t; %v", resp.Granted, want, err)
	}
}

func TestAnAbstentionLastsUntilTheMemberHasAllCommittedEntries(t *testing.T) {
	r, cfg, _ := single(t, idleFollower)
	wantVote(t, r, 9, 50, false)
	for _, step := range []struct {
		prev, prevTerm, last, term, commit uint64
		votes                              bool
	}{
		{1, 1, 4, 2, 3, false}, // a new leader's commit index may be stale
		{4, 2, 6, 3, 8, false},
		{6, 3, 8, 3, 8, true},
	} {
		if a := newFakeLeader(t, r, 3).appendNoops(step.prev, step.prevTerm, step.prev+1, step.last, step.term, step.commit); !a.Success {
			t.Fatalf("%+v: %+v", step, a)
		}
		if r.Ready() != step.votes {
			t.Errorf("%+v: ready is %t", step, r.Ready())
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		r = reopenServed(t, cfg)
		wantVote(t, r, 9, 50, step.votes)
	}
}

// The first leader may die before it has sent an entry to this member.
func TestAVoterOfTheFirstElectionKeepsItsVote(t *testing.T) {
	r, _, _ := single(t, idleFollower)
	wantVote(t, r, 2, 1, true)
	wantVote(t, r, 3, 2, true)
}

// veteran is a member whose log has entries of a leader.
type veteran struct {
	storagepb.UnimplementedAdminServer
}

func (veteran) Status(context.Context, *storagepb.StatusRequest) (*storagepb.StatusResponse, error) {
	return &storagepb.StatusResponse{LastIndex: 50}, nil
}

func TestEmptiedMembersFormNoShardBesideASurvivor(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	storagepb.RegisterAdminServer(s, veteran{})
	go s.Serve(l)
	defer s.Stop()
	r, _, _ := single(t, func(c *Config) { idleFollower(c); c.Peers[2].Address = l.Addr().String() })
	wantVote(t, r, 2, 1, false)
	to := raft.ServerAddress(l.Addr().String())
	vote := r.transport.RequestVote("m2", to, &raft.RequestVoteRequest{Term: 2, LastLogIndex: 1}, new(raft.RequestVoteResponse))
	preVote := r.transport.RequestPreVote("m2", to, &raft.RequestPreVoteRequest{Term: 2, LastLogIndex: 1}, new(raft.RequestPreVoteResponse))
	if !abstains(vote) || !abstains(preVote) {
		t.Errorf("it stands for election: %v; %v", vote, preVote)
	}
}

// The log is so short that a learner without any entry is within CaughtUpEntries. As a voter it would raise the quorum
// and abstain.
func TestALearnerThatAbstainsIsNotPromoted(t *testing.T) {
	r, learner := leaderOf(t, nil), new(yesMan)
	var stores atomic.Bool
	tr, _ := servePeer(t, transport.Options{})
	answerPeer(t, tr, func(command any) any {
		if m, ok := command.(*raft.AppendEntriesRequest); ok && !isHeartbeat(m) && !stores.Load() {
			return &raft.AppendEntriesResponse{Term: m.Term}
		}
		return learner.respond(command)
	})
	if _, err := r.AddLearner(t.Context(), "m1", string(tr.LocalAddr()), 0); err != nil {
		t.Fatal(err)
	}
	await(t, "the learner answers", func() bool { return r.behind("m1") == "" })
	if _, err := r.Promote(t.Context(), "m1", 0); err == nil || !strings.Contains(err.Error(), "has not caught up") {
		t.Fatalf("promotion: %v", err)
	}
	stores.Store(true)
	await(t, "the promotion", func() bool { _, err := r.Promote(t.Context(), "m1", 0); return err == nil })
}

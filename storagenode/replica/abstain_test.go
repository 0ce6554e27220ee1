package replica

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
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

// witness is a member that only answers Status.
type witness struct {
	storagepb.UnimplementedAdminServer
	last  atomic.Uint64 // of its log; while it is 0, calls fail
	asked atomic.Int64
	held  sync.RWMutex // answers wait while it is locked
}

func (w *witness) Status(context.Context, *storagepb.StatusRequest) (*storagepb.StatusResponse, error) {
	w.asked.Add(1)
	w.held.RLock()
	defer w.held.RUnlock()
	if w.last.Load() == 0 {
		return nil, unavailable("the node is starting")
	}
	return &storagepb.StatusResponse{LastIndex: w.last.Load()}, nil
}

// amongWitnesses starts an empty member. The logs of the other first voters end at lasts.
func amongWitnesses(t *testing.T, lasts ...uint64) (r *Replica, others []*witness) {
	t.Helper()
	r, _, _ = single(t, func(c *Config) {
		c.HeartbeatTimeout, c.LeaderLease = time.Minute, time.Minute
		for i, last := range lasts {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			w, s := new(witness), grpc.NewServer()
			w.last.Store(last)
			storagepb.RegisterAdminServer(s, w)
			go s.Serve(l)
			t.Cleanup(s.Stop)
			others = append(others, w)
			c.Peers = append(c.Peers, datadir.Peer{ID: fmt.Sprint("m", i+1), Address: l.Addr().String()})
		}
	})
	return r, others
}

func wantPreVote(t *testing.T, r *Replica) {
	t.Helper()
	if err := r.mayVote(bootstrapIndex, true); err != nil {
		t.Error(err)
	}
}

// With a round of calls for each vote request, a busy machine finishes no election in time.
func TestTheFirstElectionAsksEachMemberOnce(t *testing.T) {
	r, others := amongWitnesses(t, 1, 1, 1, 0)
	var requests sync.WaitGroup
	for range 8 {
		requests.Go(func() { wantPreVote(t, r) })
	}
	requests.Wait()
	wantVote(t, r, 2, 1, true)
	for i, w := range others[:3] {
		if n := w.asked.Load(); n != 1 {
			t.Errorf("m%d was asked %d times", i+1, n)
		}
	}
}

// The first leader wins without this member's vote, reaches only the third member, and dies.
func TestAMemberThatSawAllOthersEmptyVotes(t *testing.T) {
	r, others := amongWitnesses(t, 1, 1)
	wantPreVote(t, r)
	others[0].last.Store(2)
	others[1].last.Store(0)
	wantVote(t, r, 3, 2, true)
}

func TestAMemberThatDidNotAnswerMayBeASurvivor(t *testing.T) {
	for _, candidateLast := range []uint64{1, 2} {
		r, others := amongWitnesses(t, 1, 0)
		wantPreVote(t, r)
		others[1].last.Store(50)
		wantVote(t, r, 3, candidateLast, false)
	}
}

func TestASurvivorsLateAnswerCounts(t *testing.T) {
	r, others := amongWitnesses(t, 1, 50)
	others[1].held.Lock()
	r.survey(0)
	wantPreVote(t, r)
	others[1].held.Unlock()
	await(t, "the member abstains", func() bool { return abstains(r.mayVote(bootstrapIndex, true)) })
	if n := others[1].asked.Load(); n != 1 {
		t.Errorf("the survivor was asked %d times", n)
	}
}

func TestEmptiedMembersFormNoShardBesideASurvivor(t *testing.T) {
	r, _ := amongWitnesses(t, 0, 50)
	wantVote(t, r, 2, 1, false)
	to := raft.ServerAddress(r.cfg.Peers[2].Address)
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

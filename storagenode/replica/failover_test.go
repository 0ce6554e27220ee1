package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// bereaved is a follower, m0, whose leader, m1, can die in every way. The third voter,
// m2, decides whether it yields to m0, and counts the requests. All timeouts are longer
// than any test, so they cause nothing that happens.
type bereaved struct {
	t      *testing.T
	r      *Replica
	leader *fakeLeader
	server *grpc.Server // of m1
	third  *voter
	dial   atomic.Pointer[dialFunc] // used by m0; nil for TCP
}

type dialFunc func(ctx context.Context, address string) (net.Conn, error)

// voter is m2.
type voter struct {
	transport.Handler
	server        *grpc.Server
	agrees, votes atomic.Bool
	asked, polled atomic.Int32
}

func (v *voter) Admit(uint64, raft.ServerID) error { return nil }
func (v *voter) Refused(error)                     {}

func (v *voter) YieldsTo(context.Context, raft.ServerID, uint64, transport.Candidate) (bool, error) {
	v.asked.Add(1)
	return v.agrees.Load(), nil
}

func (v *voter) respond(command any) any {
	if m, ok := command.(*raft.RequestVoteRequest); ok {
		v.polled.Add(1)
		return &raft.RequestVoteResponse{Term: m.Term, Granted: v.votes.Load()}
	}
	return new(yesMan).respond(command)
}

const leaderTerm = 2

func newBereaved(t *testing.T) *bereaved {
	t.Helper()
	leader, server := servePeer(t, transport.Options{})
	third, thirdServer := servePeer(t, transport.Options{})
	b := &bereaved{t: t, third: &voter{server: thirdServer}}
	third.SetHandler(b.third)
	answerPeer(t, third, b.third.respond)
	b.r, _, _ = single(t, func(c *Config) {
		idleFollower(c)
		c.Peers = []datadir.Peer{{ID: "m0", Address: c.Address}, {ID: "m1", Address: string(leader.LocalAddr())}, {ID: "m2", Address: string(third.LocalAddr())}}
		c.Transport.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if dial := b.dial.Load(); dial != nil && address == string(leader.LocalAddr()) {
				return (*dial)(ctx, address)
			}
			return dial(ctx, address)
		}
	})
	b.server, b.leader = server, &fakeLeader{t: t, tr: leader, term: leaderTerm, target: b.r}
	return b
}

// follow makes m0 follow m1, with entries up to 5.
func (b *bereaved) follow() leadership {
	b.t.Helper()
	if r := b.leader.appendNoops(1, 1, 2, 5, leaderTerm, 0); !r.Success {
		b.t.Fatalf("entries: %+v", r)
	}
	l, follows := failover{b.r}.follows()
	if !follows || l != (leadership{id: "m1", address: b.leader.tr.LocalAddr(), term: leaderTerm}) {
		b.t.Fatalf("m0 follows %+v", l)
	}
	return l
}

// die ends m1 as if its process had died.
func (b *bereaved) die() {
	b.server.Stop()
	b.leader.tr.Stop()
}

func TestADeadLeaderIsSucceededAtOnce(t *testing.T) {
	b := newBereaved(t)
	b.third.agrees.Store(true)
	b.third.votes.Store(true)
	b.follow()
	b.die()
	await(t, "m0 leads", b.r.IsLeader)
	if term := b.r.raft().CurrentTerm(); term != leaderTerm+1 {
		t.Errorf("it took %d elections", term-leaderTerm)
	}
}

// A member does not stand for election if another voter sees the leader alive or has a longer log.
func TestNobodyStandsAgainstAnObjection(t *testing.T) {
	b := newBereaved(t)
	l := b.follow()
	b.die()
	if err := (failover{b.r}).tryFailover(l); !errors.Is(err, transport.ErrObjection) {
		t.Errorf("got %v", err)
	}
	if now, follows := (failover{b.r}).follows(); !follows || now != l {
		t.Errorf("m0 follows %+v", now)
	}
}

// A member does not stand for election if the leader is dead and nobody else answers. Alone it is not a majority.
func TestNobodyStandsAlone(t *testing.T) {
	b := newBereaved(t)
	b.third.agrees.Store(true)
	b.third.server.Stop()
	l := b.follow()
	b.die()
	if err := (failover{b.r}).tryFailover(l); err == nil || errors.Is(err, transport.ErrObjection) {
		t.Errorf("got %v", err)
	}
	if now, follows := (failover{b.r}).follows(); !follows || now != l {
		t.Errorf("m0 follows %+v", now)
	}
}

// A member does not stand if it finds the leader alive, or can not find out.
func TestALeaderThatMayLiveIsNotSucceeded(t *testing.T) {
	dies := func(dial dialFunc) func(*bereaved) {
		return func(b *bereaved) {
			b.dial.Store(&dial)
			b.die()
		}
	}
	failing := func(err error) func(*bereaved) {
		return dies(func(context.Context, string) (net.Conn, error) { return nil, err })
	}
	// The kernel accepts connections for a paused process, but nothing answers.
	paused, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer paused.Close()
	for name, c := range map[string]struct {
		befalls func(*bereaved)
		want    error
	}{
		"lost its connections":     {func(b *bereaved) { b.leader.tr.Stop() }, transport.ErrListening},
		"paused":                   {dies(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx, paused.Addr().String()) }), transport.ErrListening},
		"port closed, still sends": {func(b *bereaved) { b.server.Stop() }, errStillSends},
		"name leads nowhere":       {failing(&net.DNSError{Err: "no such host", IsNotFound: true}), nil},
		"unreachable":              {failing(context.DeadlineExceeded), nil},
		"others lead": {func(b *bereaved) {
			b.leader.term++
			b.leader.appendNoops(5, leaderTerm, 6, 6, leaderTerm+1, 0)
			b.die()
		}, errFollowsOther},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBereaved(t)
			b.third.agrees.Store(true)
			l := b.follow()
			c.befalls(b)
			// On a busy machine, an attempt may end before m0 has seen the streams end or has connected.
			await(t, fmt.Sprint("the reason: ", c.want), func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				err := failover{b.r}.findGone(ctx, l)
				if err == nil {
					t.Fatal("the leader is taken for dead")
				}
				return c.want == nil || errors.Is(err, c.want)
			})
		})
	}
}

// After an election without a winner, Raft's timeouts decide.
func TestOneElectionForEachLoss(t *testing.T) {
	b := newBereaved(t)
	b.third.agrees.Store(true)
	b.follow()
	b.die()
	await(t, "m0 stands", func() bool { return b.third.polled.Load() == 1 })
	if l, follows := (failover{b.r}).follows(); follows {
		t.Errorf("m0 follows %+v: it would stand again", l)
	}
}

// After its leader has died, a member yields to a better candidate. While it knows no
// leader, it gives no answer.
func TestWhoSucceeds(t *testing.T) {
	b := newBereaved(t)
	longer := transport.Candidate{ID: "m2", LastIndex: 6, LastTerm: leaderTerm}
	if _, err := (failover{b.r}).yieldsTo(t.Context(), "m1", leaderTerm, longer); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("without a leader: %v", err)
	}
	b.follow()
	b.die()
	for name, c := range map[string]struct {
		leader raft.ServerID
		term   uint64
		stands transport.Candidate
		want   bool
	}{
		"longer log":     {"m1", leaderTerm, longer, true},
		"later entry":    {"m1", leaderTerm, transport.Candidate{ID: "m2", LastIndex: 4, LastTerm: leaderTerm + 1}, true},
		"same, lower id": {"m1", leaderTerm, transport.Candidate{ID: "a0", LastIndex: 5, LastTerm: leaderTerm}, true},
		"same":           {"m1", leaderTerm, transport.Candidate{ID: "m2", LastIndex: 5, LastTerm: leaderTerm}, false},
		"shorter log":    {"m1", leaderTerm, transport.Candidate{ID: "a0", LastIndex: 4, LastTerm: leaderTerm}, false},
		"other leader":   {"m3", leaderTerm, longer, false},
		"other term":     {"m1", leaderTerm + 1, longer, false},
	} {
		if got, err := (failover{b.r}).yieldsTo(t.Context(), c.leader, c.term, c.stands); err != nil || got != c.want {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

// If two members ask each other, exactly one of them stands.
func TestOfTwoCandidatesOneStands(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	draw := func(id raft.ServerID) transport.Candidate {
		return transport.Candidate{ID: id, LastIndex: rng.Uint64N(3), LastTerm: rng.Uint64N(3)}
	}
	for range 1000 {
		if a, b := draw("a"), draw("b"); a.Precedes(b) == b.Precedes(a) {
			t.Fatalf("%+v and %+v", a, b)
		}
	}
}

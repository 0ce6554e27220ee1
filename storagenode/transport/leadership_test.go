package transport

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
)

// rig runs the library as member m0 over a Transport, in virtual time. Its follower m1 votes for it and accepts all
// entries. Without Options.Raft, the transport shows the library's traps.
type rig struct {
	t        *testing.T
	raft     atomic.Pointer[raft.Raft]
	leader   *Transport
	follower *Transport
	log      *gatedLog

	listener atomic.Pointer[bufconn.Listener]          // nil while the follower is down
	term     atomic.Uint64                             // the follower rejects earlier terms
	last     atomic.Pointer[raft.AppendEntriesRequest] // the last request with entries that the follower accepted
}

// gatedLog makes reads of the entry at index wait until gate is closed.
type gatedLog struct {
	*raft.InmemStore
	index atomic.Uint64
	gate  chan struct{}
}

func (l *gatedLog) GetLog(index uint64, out *raft.Log) error {
	if index == l.index.Load() {
		<-l.gate
	}
	return l.InmemStore.GetLog(index, out)
}

// unpipelined makes the library wait for each answer, so that no request is dropped with its pipeline.
type unpipelined struct{ *Transport }

func (unpipelined) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func newRig(t *testing.T, guarded bool, suffrage raft.ServerSuffrage) *rig {
	t.Helper()
	r := &rig{t: t, follower: New(Options{}), log: &gatedLog{InmemStore: raft.NewInmemStore(), gate: make(chan struct{})}}
	o := Options{Address: "127.0.0.1:1", Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		if l := r.listener.Load(); l != nil {
			return l.DialContext(ctx)
		}
		return nil, syscall.ECONNREFUSED
	}}
	if guarded {
		o.Raft = r.raft.Load
	}
	r.leader = New(o)
	t.Cleanup(r.leader.Hurry()) // beats count from the real start of the process
	answer(t, r.follower, r.respond)
	c, kept := raft.DefaultConfig(), raft.NewInmemSnapshotStore()
	c.LocalID, c.LogOutput = "m0", io.Discard
	members := raft.Configuration{Servers: []raft.Server{{ID: "m0", Address: "127.0.0.1:1"}, {ID: "m1", Address: "127.0.0.1:2", Suffrage: suffrage}}}
	if err := raft.BootstrapCluster(c, r.log, r.log, kept, r.leader, members); err != nil {
		t.Fatal(err)
	}
	ra, err := raft.NewRaft(c, new(raft.MockFSM), r.log, r.log, kept, unpipelined{r.leader})
	if err != nil {
		t.Fatal(err)
	}
	r.raft.Store(ra)
	t.Cleanup(func() { r.leader.Stop(); r.follower.Stop(); ra.Shutdown().Error() })
	return r
}

func (r *rig) respond(command any) any {
	switch m := command.(type) {
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{Term: m.Term, Granted: true}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{Term: m.Term, Granted: true}
	case *raft.AppendEntriesRequest:
		if term := r.term.Load(); term > m.Term {
			return &raft.AppendEntriesResponse{Term: term}
		}
		if len(m.Entries) > 0 {
			r.last.Store(m)
		}
		return &raft.AppendEntriesResponse{Term: m.Term, Success: true}
	}
	return nil
}

func (r *rig) startFollower() {
	l, s := bufconn.Listen(1<<16), grpc.NewServer()
	r.follower.Register(s)
	go s.Serve(l)
	r.t.Cleanup(s.Stop)
	r.listener.Store(l)
}

// The replicator has read entry 2 of its own term when the next leader replaces entries 2 and 3.
func TestADeposedLeaderSendsNoSplicedRequest(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, guarded, raft.Voter)
			r.log.index.Store(3)
			r.startFollower()
			<-r.raft.Load().LeaderCh()
			synctest.Wait()
			r.raft.Load().Apply(nil, 0)
			synctest.Wait()
			_, err := r.leader.deliver(t.Context(), &raft.AppendEntriesRequest{
				RPCHeader: r.follower.header("m2"), Term: 3, PrevLogEntry: 1, PrevLogTerm: 1,
				Entries: []*raft.Log{{Index: 2, Term: 3, Type: raft.LogNoop}, {Index: 3, Term: 3, Type: raft.LogNoop}},
			}, nil)
			if err != nil {
				t.Error(err)
			}
			close(r.log.gate)
			time.Sleep(100 * time.Millisecond)
			got := r.last.Load()
			if spliced := got.PrevLogTerm == 2 && got.Entries[0].Term == 3; spliced == guarded {
				t.Errorf("guarded %t: the follower got an entry of term %d after one of term %d", guarded, got.Entries[0].Term, got.PrevLogTerm)
			}
		})
	}
}

// outage ends just after the library has begun one of its longest pauses.
const outage = 23 * time.Second

func TestAReturnedFollowerGetsEntriesAtOnce(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, guarded, raft.Nonvoter)
			<-r.raft.Load().LeaderCh()
			time.Sleep(outage)
			r.startFollower()
			returned := time.Now()
			for r.last.Load() == nil && time.Since(returned) < time.Minute {
				time.Sleep(10 * time.Millisecond)
			}
			took := time.Since(returned)
			t.Logf("guarded %t: entries after %v", guarded, took)
			if guarded && took > 1500*time.Millisecond || !guarded && took < 5*time.Second {
				t.Error("want at most 1.5 s with the guard, and at least 5 s without")
			}
		})
	}
}

// The library ignores the term in the answer to a heartbeat, so the replicator must go on to learn it.
func TestAFollowerThatReturnsInALaterTermDeposesTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true, raft.Nonvoter)
		<-r.raft.Load().LeaderCh()
		time.Sleep(outage)
		r.term.Store(9)
		r.startFollower()
		select {
		case <-r.raft.Load().LeaderCh():
		case <-time.After(2 * time.Second):
			t.Error("it still leads")
		}
	})
}

// closedSource is a snapshot that notes its release.
type closedSource struct {
	bigSource
	closed atomic.Bool
}

func (s *closedSource) Close() error { s.closed.Store(true); return nil }

func TestAnAbsentFollowerPinsNoSnapshotAndIsAwaitedUntilItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true, raft.Nonvoter)
		<-r.raft.Load().LeaderCh()
		source, failed := new(closedSource), make(chan error, 1)
		go func() {
			failed <- r.leader.InstallSnapshot("m1", "127.0.0.1:2", &raft.InstallSnapshotRequest{Term: 2}, new(raft.InstallSnapshotResponse), source)
		}()
		time.Sleep(outage)
		if len(failed) > 0 || !source.closed.Load() {
			t.Errorf("calls ended: %d; snapshot released: %t", len(failed), source.closed.Load())
		}
		if err := r.raft.Load().RemoveServer("m1", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * returnPauseMax)
		if len(failed) == 0 || <-failed == nil {
			t.Error("the call has not failed")
		}
	})
}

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

package replica

import (
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/raftlogger"
)

// The tests in this file run the library with its own transports and stores, and assert
// that the traps exist. If a later release removes a trap, its guard can go. Each trap
// also has a test with the same script for a replica.

// plainFSM is a state machine without state.
type plainFSM struct{}

func (plainFSM) Apply(*raft.Log) any                 { return nil }
func (plainFSM) Snapshot() (raft.FSMSnapshot, error) { return plainFSM{}, nil }
func (plainFSM) Restore(r io.ReadCloser) error       { return r.Close() }
func (plainFSM) Persist(s raft.SnapshotSink) error   { return s.Close() }
func (plainFSM) Release()                            {}

// plain is an instance of the library, as member m0.
type plain struct {
	t    *testing.T
	raft *raft.Raft
	logs *raft.InmemStore
	// peer is the transport of another member, m1, that can reach m0.
	peer    raft.Transport
	address raft.ServerAddress
}

// startPlain starts m0 in a shard of m0 and the others. timeout applies to heartbeats,
// elections and the lease. transport is m0's own.
func startPlain(t *testing.T, transport, peer raft.Transport, timeout time.Duration, others ...raft.Server) *plain {
	t.Helper()
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "m0", raftlogger.New(slog.New(slog.DiscardHandler))
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = timeout, timeout, timeout
	logs := raft.NewInmemStore()
	snapshots := raft.NewInmemSnapshotStore()
	servers := append([]raft.Server{{ID: "m0", Address: transport.LocalAddr()}}, others...)
	if err := raft.BootstrapCluster(c, logs, logs, snapshots, transport, raft.Configuration{Servers: servers}); err != nil {
		t.Fatal(err)
	}
	ra, err := raft.NewRaft(c, plainFSM{}, logs, logs, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ra.Shutdown().Error() })
	return &plain{t: t, raft: ra, logs: logs, peer: peer, address: transport.LocalAddr()}
}

// inmem returns the library's in-memory transports of m0 and m1, connected to each other.
func inmem() (m0, m1 *raft.InmemTransport) {
	_, m0 = raft.NewInmemTransportWithTimeout("m0", time.Minute)
	_, m1 = raft.NewInmemTransportWithTimeout("m1", time.Minute)
	m0.Connect("m1", m1)
	m1.Connect("m0", m0)
	return m0, m1
}

var otherVoters = []raft.Server{{ID: "m1", Address: "m1"}, {ID: "m2", Address: "m2"}}

func plainFollower(t *testing.T) *plain {
	t.Helper()
	m0, m1 := inmem()
	return startPlain(t, m0, m1, time.Minute, otherVoters...)
}

func headerOf(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte(id), Addr: []byte(id)}
}

// appendNoops is fakeLeader.appendNoops for a plain follower.
func (p *plain) appendNoops(leaderTerm, prev, prevTerm, first, last, term, commit uint64) raft.AppendEntriesResponse {
	p.t.Helper()
	var logs []*raft.Log
	for i := first; i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogNoop})
	}
	var resp raft.AppendEntriesResponse
	err := p.peer.AppendEntries("m0", p.address, &raft.AppendEntriesRequest{
		RPCHeader: headerOf("m1"), Term: leaderTerm, PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: logs, LeaderCommitIndex: commit,
	}, &resp)
	if err != nil {
		p.t.Fatal(err)
	}
	return resp
}

// lead makes a member lead at once, like a leadership transfer.
func lead(t *testing.T, from raft.Transport, to raft.ServerAddress, ra *raft.Raft) {
	t.Helper()
	if err := from.TimeoutNow("m0", to, &raft.TimeoutNowRequest{RPCHeader: headerOf("m1")}, new(raft.TimeoutNowResponse)); err != nil {
		t.Fatal(err)
	}
	await(t, "m0 leads", func() bool { return ra.State() == raft.Leader })
}

// yesMan is a member that votes for everybody and accepts every entry. If told to hang,
// it answers only heartbeats.
type yesMan struct {
	mu         sync.Mutex
	hang       bool
	silent     bool       // it answers no heartbeats
	rejects    bool       // it rejects entries, so the leader sends them again
	hung       []raft.RPC // by serveInmem
	last       uint64     // last index of the entries that it received
	commit     uint64     // highest commit index that it received
	appends    int
	heartbeats int
	bytesMax   int // maximum bytes of the entries in one request
}

// respond returns the answer to a command, or nil for no answer.
func (y *yesMan) respond(command any) any {
	y.mu.Lock()
	defer y.mu.Unlock()
	switch m := command.(type) {
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{Term: m.Term, Granted: true}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{Term: m.Term, Granted: true}
	case *raft.AppendEntriesRequest:
		if isHeartbeat(m) {
			y.heartbeats++
			if y.silent {
				return nil
			}
			return &raft.AppendEntriesResponse{Term: m.Term, LastLog: y.last, Success: true}
		}
		if y.rejects && len(m.Entries) > 0 {
			return &raft.AppendEntriesResponse{Term: m.Term, LastLog: y.last}
		}
		y.appends++
		bytes := 0
		for _, e := range m.Entries {
			y.last = max(y.last, e.Index)
			bytes += len(e.Data)
		}
		y.commit, y.bytesMax = max(y.commit, m.LeaderCommitIndex), max(y.bytesMax, bytes)
		if !y.hang {
			return &raft.AppendEntriesResponse{Term: m.Term, LastLog: y.last, Success: true}
		}
	}
	return nil
}

// hold makes it answer no entries until release.
func (y *yesMan) hold() {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.hang = true
}

func (y *yesMan) reject(on bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.rejects = on
}

// seen is what a yesMan has received.
type seen struct {
	last, commit                  uint64
	appends, heartbeats, bytesMax int
}

func (y *yesMan) seen() seen {
	y.mu.Lock()
	defer y.mu.Unlock()
	return seen{y.last, y.commit, y.appends, y.heartbeats, y.bytesMax}
}

// awaitHeartbeats waits for n more heartbeats.
func (y *yesMan) awaitHeartbeats(t *testing.T, n int) {
	t.Helper()
	before := y.seen().heartbeats
	await(t, "heartbeats", func() bool { return y.seen().heartbeats >= before+n })
}

// serveInmem makes a yesMan answer the messages on one of the library's transports until
// the test ends.
func (y *yesMan) serveInmem(t *testing.T, tr *raft.InmemTransport) {
	t.Helper()
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case rpc := <-tr.Consumer():
				if a := y.respond(rpc.Command); a != nil {
					rpc.Respond(a, nil)
					continue
				}
				y.keepWaiting(rpc)
			case <-stop:
				return
			}
		}
	}()
	t.Cleanup(func() { close(stop); <-done })
}

func (y *yesMan) keepWaiting(rpc raft.RPC) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if !y.hang { // may have changed
		rpc.Respond(nil, io.ErrUnexpectedEOF)
		return
	}
	y.hung = append(y.hung, rpc)
}

// release answers everything that hangs, and ends the hanging.
func (y *yesMan) release() {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.hang = false
	for _, rpc := range y.hung {
		rpc.Respond(nil, io.ErrUnexpectedEOF)
	}
}

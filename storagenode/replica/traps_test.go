package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/raftlogger"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// leaderOf returns a replica that leads a shard of itself and the given others.
func leaderOf(t *testing.T, change func(*Config), others ...*yesMan) *Replica {
	t.Helper()
	r, _, _ := single(t, func(c *Config) {
		c.HeartbeatTimeout, c.LeaderLease = 500*time.Millisecond, 500*time.Millisecond
		for i, y := range others {
			tr, _ := servePeer(t, transport.Options{})
			answerPeer(t, tr, y.respond)
			c.Peers = append(c.Peers, datadir.Peer{ID: fmt.Sprintf("m%d", i+1), Address: string(tr.LocalAddr())})
		}
		if change != nil {
			change(c)
		}
	})
	awaitOwner(t, r)
	return r
}

// If a heartbeat is handled outside the main loop, it changes the term of a leader that
// does not notice. The leader then writes its next entry in a term that another member
// may lead. On a busy machine the leader may notice in time.
func TestPlainLeaderWritesInATermOfAnother(t *testing.T) {
	const attempts = 50
	for range attempts {
		if plainLeaderIsTrapped(t) {
			return
		}
	}
	t.Errorf("%d leaders wrote no entry in a term in which they never led; that was the trap", attempts)
}

func plainLeaderIsTrapped(t *testing.T) bool {
	t.Helper()
	transport := func() *raft.NetworkTransport {
		tr, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tr.Close() })
		return tr
	}
	peer := transport()
	p := startPlain(t, transport(), peer, time.Minute)
	lead(t, peer, p.address, p.raft)
	if err := p.raft.Apply([]byte("x"), 0).Error(); err != nil {
		t.Fatal(err)
	}
	term := p.raft.CurrentTerm()
	if r := p.appendNoops(term+5, 0, 0, 1, 0, 0, 0); !r.Success {
		t.Fatalf("heartbeat: %+v", r)
	}
	p.raft.Apply([]byte("y"), 0).Error() // it fails, but may write the entry
	last, err := p.logs.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	var entry raft.Log
	if err := p.logs.GetLog(last, &entry); err != nil {
		t.Fatal(err)
	}
	return entry.Term == term+5
}

func TestALeaderWritesInItsOwnTermOnly(t *testing.T) {
	r, _, _ := single(t, func(c *Config) {
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease = time.Minute, time.Minute, time.Minute
		c.Transport.HeartbeatTimeout = 10 * time.Second
	})
	other := newFakeLeader(t, r, 0)
	lead(t, other.tr, r.transport.LocalAddr(), r.raft())
	awaitOwner(t, r)
	seq := fill(t, r, 1, 1)
	term := r.raft().CurrentTerm()
	other.term = term + 5
	if a := other.appendNoops(0, 0, 1, 0, 0, 0); !a.Success {
		t.Fatalf("heartbeat: %+v", a)
	}
	if _, err := r.ProposeBatch(t.Context(), testBatch(t, 1, seq+1, 1)).Wait(); !errors.Is(err, rpcerr.ErrNotLeader) {
		t.Errorf("a deposed leader: %v", err)
	}
	last, err := r.logs.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := r.logs.TermAt(last); err != nil || got != term {
		t.Errorf("the last entry is of term %d (%v), want %d", got, err, term)
	}
}

// A follower of the library commits its own entries although no leader has vouched for
// them. Here they are from a deposed leader.
func TestPlainFollowerCommitsWhatItsLeaderNeverHad(t *testing.T) {
	p := plainFollower(t)
	if r := p.appendNoops(2, 1, 1, 2, 10, 2, 0); !r.Success {
		t.Fatalf("entries: %+v", r)
	}
	if r := p.appendNoops(3, 1, 1, 2, 1, 0, 10); !r.Success {
		t.Fatalf("entries: %+v", r)
	}
	if got := p.raft.CommitIndex(); got != 10 {
		t.Errorf("commit index %d; the trap was 10, of entries that the leader of term 3 does not have", got)
	}
}

func TestAFollowerCommitsWhatItsLeaderVouchesFor(t *testing.T) {
	follower, _, _, _ := followerAndDonor(t)
	leader := newFakeLeader(t, follower, 2)
	if r := leader.appendNoops(1, 1, 2, 10, 2, 0); !r.Success {
		t.Fatalf("entries: %+v", r)
	}
	leader.term = 3
	for _, c := range []struct{ first, last, want uint64 }{{2, 1, 1}, {2, 4, 4}} {
		if r := leader.appendNoops(1, 1, c.first, c.last, 3, 10); !r.Success {
			t.Fatalf("entries: %+v", r)
		}
		if got := follower.raft().CommitIndex(); got != c.want {
			t.Errorf("commit index %d after entries up to %d, want %d", got, c.last, c.want)
		}
	}
}

// A follower of the library installs a snapshot that disagrees with its log, but keeps
// the log's end in memory. It then rejects the entries after the snapshot, and is sent it
// again and again. TestSnapshotOverAConflictingLog is the same for a replica.
func TestPlainFollowerIsSentTheSnapshotForEver(t *testing.T) {
	p := plainFollower(t)
	if r := p.appendNoops(2, 1, 1, 2, 40, 2, 0); !r.Success {
		t.Fatalf("entries: %+v", r)
	}
	for round := range 3 {
		var resp raft.InstallSnapshotResponse
		err := p.peer.InstallSnapshot("m0", p.address, &raft.InstallSnapshotRequest{
			RPCHeader: headerOf("m1"), SnapshotVersion: 1, Term: 7, LastLogIndex: 20, LastLogTerm: 5,
			Configuration:      raft.EncodeConfiguration(raft.Configuration{Servers: append([]raft.Server{{ID: "m0", Address: "m0"}}, otherVoters...)}),
			ConfigurationIndex: 1, Size: 1,
		}, &resp, strings.NewReader("s"))
		if err != nil || !resp.Success {
			t.Fatalf("round %d: snapshot: %+v, %v", round, resp, err)
		}
		if r := p.appendNoops(7, 20, 5, 21, 21, 7, 21); r.Success {
			t.Errorf("round %d: the entry after the snapshot was taken; the trap was that it never is", round)
		}
	}
}

// After two leadership transfers to a member that does not answer, the library refuses
// every entry, although it has a quorum.
func TestPlainLeaderIsStuckInATransfer(t *testing.T) {
	m0, m1 := inmem()
	_, m2 := raft.NewInmemTransportWithTimeout("m2", time.Minute)
	m0.Connect("m2", m2)
	healthy, silent := new(yesMan), &yesMan{hang: true}
	healthy.serveInmem(t, m1)
	silent.serveInmem(t, m2)
	p := startPlain(t, m0, m1, time.Second, otherVoters...)
	t.Cleanup(silent.release) // before the instance ends, which waits for the answers
	lead(t, m1, "m0", p.raft)
	if err := p.raft.Apply([]byte("x"), 0).Error(); err != nil {
		t.Fatal(err)
	}
	await(t, "the silent member is sent an entry", func() bool { return silent.seen().appends > 0 })
	for attempts := 0; attempts < 2; {
		switch err := p.raft.LeadershipTransferToServer("m2", "m2").Error(); {
		case err == nil:
			t.Fatal("leadership was handed to a member that does not answer")
		case !errors.Is(err, raft.ErrLeadershipTransferInProgress): // for a moment, the first transfer is still in progress
			attempts++
		}
	}
	for range 5 {
		healthy.awaitHeartbeats(t, 2)
		if err := p.raft.Apply([]byte("y"), 0).Error(); !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			t.Errorf("an entry: %v; the trap was %v", err, raft.ErrLeadershipTransferInProgress)
		}
	}
}

func TestATransferToASilentMemberDoesNotGetStuck(t *testing.T) {
	silent := &yesMan{hang: true}
	r := leaderOf(t, nil, new(yesMan), silent)
	fill(t, r, 1, 1)
	await(t, "the silent member is sent an entry", func() bool { return silent.seen().appends > 0 })
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), 600*time.Millisecond)
		if _, err := r.TransferLeadership(ctx, "m2"); err == nil {
			t.Fatal("leadership was handed to a member that does not answer")
		}
		cancel()
	}
	fill(t, r, 2, 3)
	if got := r.raft().State(); got != raft.Leader {
		t.Errorf("state %s", got)
	}
}

// Shutting down an instance does not wait for a silent member's timeout. If both the shutdown and a new entry are ready, its
// goroutines may pick the entry.
func TestTheEndDoesNotWaitForASilentMember(t *testing.T) {
	for range 4 {
		silent := &yesMan{hang: true}
		r := leaderOf(t, func(c *Config) {
			c.HeartbeatTimeout, c.LeaderLease, c.Transport.AppendTimeout = 100*time.Millisecond, 100*time.Millisecond, time.Hour
		}, new(yesMan), silent)
		await(t, "the silent member is sent an entry", func() bool { return silent.seen().appends > 0 })
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// AddVoter counts a member for the quorum before the member has ever answered.
func TestPlainLeaderLosesItsQuorumToAnAbsentVoter(t *testing.T) {
	m0, m1 := inmem()
	p := startPlain(t, m0, m1, 100*time.Millisecond)
	lead(t, m1, "m0", p.raft)
	if err := p.raft.Apply([]byte("x"), 0).Error(); err != nil {
		t.Fatal(err)
	}
	if err := p.raft.AddVoter("m9", "m9", 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	if err := p.raft.Apply([]byte("y"), 0).Error(); err == nil {
		t.Error("an entry was committed; the trap was that none is")
	}
}

func TestAnAbsentLearnerDoesNotCount(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	if _, err := r.AddLearner(t.Context(), "m9", "127.0.0.1:9", 0); err != nil {
		t.Fatal(err)
	}
	if got := fill(t, r, 1, 3); got != 30 {
		t.Errorf("last seq %d, want 30", got)
	}
}

const (
	largeEntries    = 12
	largeEntryBytes = 1 << 20
)

// MaxAppendEntries limits the number of entries in a request. Nothing limits their bytes.
func TestPlainLeaderSendsRequestsOfAnySize(t *testing.T) {
	m0, m1 := inmem()
	behind := new(yesMan)
	_, m2 := raft.NewInmemTransportWithTimeout("m2", time.Minute)
	new(yesMan).serveInmem(t, m1)
	p := startPlain(t, m0, m1, 10*time.Second, otherVoters...)
	lead(t, m1, "m0", p.raft)
	for range largeEntries {
		if err := p.raft.Apply(make([]byte, largeEntryBytes), 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	behind.serveInmem(t, m2)
	m0.Connect("m2", m2)
	await(t, "m2 catches up", func() bool { return behind.seen().last == p.raft.LastIndex() })
	if got := behind.seen().bytesMax; got < largeEntries/2*largeEntryBytes {
		t.Errorf("the largest request has %d bytes; the trap was nearly all of %d", got, largeEntries*largeEntryBytes)
	}
}

// The library's pipeline passes a failed request on like an answered one, and the leader
// takes it for a sign of life. TestPipeline asserts that our pipeline does not.
func TestPlainPipelineHandsOnWhatFailed(t *testing.T) {
	tr, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer tr.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // a member that is killed when it gets a request
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		c.Read(make([]byte, 1))
	}()
	pipe, err := tr.AppendEntriesPipeline("m1", raft.ServerAddress(l.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	if _, err := pipe.AppendEntries(&raft.AppendEntriesRequest{Term: 2}, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	if err := (<-pipe.Consumer()).Error(); err == nil {
		t.Error("nobody has answered, but the request did not fail")
	}
}

// entryless is a log whose first write fails, as if power were lost at that instant.
type entryless struct{ *raft.InmemStore }

func (entryless) StoreLog(*raft.Log) error { return errors.New("power failure") }

// A bootstrap that was interrupted between its two writes can not be repeated, although
// the member has no membership. TestPowerFailureAtEveryOperation covers the same for a
// replica.
func TestPlainBootstrapIsNotToBeRepeated(t *testing.T) {
	m0, _ := inmem()
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "m0", raftlogger.New(slog.New(slog.DiscardHandler))
	s, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	servers := raft.Configuration{Servers: []raft.Server{{ID: "m0", Address: "m0"}}}
	if err := raft.BootstrapCluster(c, entryless{s}, s, snapshots, m0, servers); err == nil {
		t.Fatal("the entry was not written, but the bootstrap succeeded")
	}
	if err := raft.BootstrapCluster(c, s, s, snapshots, m0, servers); !errors.Is(err, raft.ErrCantBootstrap) {
		t.Errorf("the second attempt: %v; the trap was %v", err, raft.ErrCantBootstrap)
	}
	if last, err := s.LastIndex(); err != nil || last != 0 {
		t.Errorf("last index %d, %v", last, err)
	}
}

// A leader announces a commit with its next entries or after CommitTimeout, but not with
// heartbeats. So with a long CommitTimeout, the followers of an idle shard never show the
// last records.
func TestCommitTimeoutTellsQuietFollowers(t *testing.T) {
	t.Run("default", func(t *testing.T) {
		follower := new(yesMan)
		r := leaderOf(t, nil, follower)
		fill(t, r, 1, 2)
		await(t, "the follower is told of the last commit", func() bool {
			return follower.seen().commit == r.raft().LastIndex()
		})
	})
	t.Run("an hour", func(t *testing.T) {
		follower := new(yesMan)
		r := leaderOf(t, func(c *Config) { c.CommitTimeout = time.Hour }, follower)
		fill(t, r, 1, 2)
		follower.awaitHeartbeats(t, 3)
		if got := follower.seen().commit; got >= r.raft().LastIndex() {
			t.Errorf("the follower was told of the commit of %d; the trap was that it is not", got)
		}
	})
}

// The entries that a follower received never change, because Raft, the log's cache and
// the store keep them long after the request.
func TestEntriesStayWhenTheirRequestIsOver(t *testing.T) {
	const requests, each, size = 200, 3, 20 << 10
	content := func(index uint64) []byte { return bytes.Repeat([]byte{byte(index), byte(index >> 8), 7}, size/3) }
	leader, _ := servePeer(t, transport.Options{MessageBytesMax: 2 * size})
	follower, _ := servePeer(t, transport.Options{})
	var kept []*raft.Log // by the follower; checked at the end
	answerPeer(t, follower, func(c any) any {
		a := c.(*raft.AppendEntriesRequest)
		kept = append(kept, a.Entries...)
		return &raft.AppendEntriesResponse{Term: 2, Success: true}
	})
	pipe, err := leader.AppendEntriesPipeline("m1", follower.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	var sent []*raft.Log
	send := func(first uint64) []*raft.Log {
		out := someEntries(first, each, 0)
		for _, e := range out {
			e.Data, e.Extensions = content(e.Index), bytes.Clone([]byte{kindBatch, 1})
		}
		sent = append(sent, out...)
		return out
	}
	go func() {
		for i := range uint64(requests) {
			args := &raft.AppendEntriesRequest{RPCHeader: headerFrom(leader), Term: 2, PrevLogEntry: i * each, Entries: send(i*each + 1)}
			if _, err := pipe.AppendEntries(args, new(raft.AppendEntriesResponse)); err != nil {
				t.Errorf("request %d: %v", i, err)
				return
			}
		}
	}()
	for range requests {
		if err := (<-pipe.Consumer()).Error(); err != nil {
			t.Fatal(err)
		}
	}
	if len(kept) != requests*each || len(sent) != requests*each {
		t.Fatalf("%d entries sent, %d received", len(sent), len(kept))
	}
	for i := range kept {
		for who, e := range map[string]*raft.Log{"the leader's": sent[i], "the follower's": kept[i]} {
			if e.Index != uint64(i)+1 || !bytes.Equal(e.Data, content(e.Index)) || !bytes.Equal(e.Extensions, []byte{kindBatch, 1}) {
				t.Fatalf("%s entry %d has changed", who, i+1)
			}
		}
	}
	t.Logf("%d entries", len(kept))
}

// A long poll needs no round trip of its own if a quorum has accepted heartbeats while it waited.
func TestAReadAfterAWaitNeedsAQuorum(t *testing.T) {
	other := new(yesMan)
	r := leaderOf(t, nil, other)
	began := time.Now()
	await(t, "the other member has followed, and the read is served", func() bool {
		if !r.followedSince(began) {
			return false
		}
		v, err := r.ReadSince(t.Context(), false, began)
		if err == nil {
			v.Release()
		}
		return err == nil
	})
	silence := func() (heartbeats int) {
		other.mu.Lock()
		defer other.mu.Unlock()
		other.silent, other.hang = true, true
		return other.heartbeats
	}
	answered := silence()
	await(t, "a heartbeat gets no answer", func() bool { return silence() > answered })
	if v, err := r.ReadSince(t.Context(), false, time.Now()); err == nil {
		v.Release()
		t.Error("a leader without a quorum has served a linearizable read")
	}
}

// The library's VerifyLeader counts a learner's answer like a voter's. A leader that reaches only a learner may have been
// replaced, and must not serve a linearizable read.
func TestALearnerConfirmsNoRead(t *testing.T) {
	long.Scenario(t)
	voter, learner := new(yesMan), new(yesMan)
	r := leaderOf(t, nil, voter)
	tr, _ := servePeer(t, transport.Options{})
	answerPeer(t, tr, learner.respond)
	if err := r.raft().AddNonvoter("learner", tr.LocalAddr(), 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	v, err := r.Read(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	v.Release()
	await(t, "the learner follows", func() bool { return learner.seen().heartbeats > 0 })
	voter.mu.Lock()
	voter.silent, voter.hang = true, true
	voter.mu.Unlock()
	if v, err := r.Read(t.Context(), false); err == nil {
		v.Release()
		t.Error("a leader that reaches only a learner has served a linearizable read")
	}
}

// The library's VerifyLeader waits for ever for a voter that is removed meanwhile. All later reads would queue behind it.
func TestAReadOutlastsTheRemovalOfAVoter(t *testing.T) {
	other := new(yesMan)
	r := leaderOf(t, func(c *Config) { c.HeartbeatTimeout, c.LeaderLease = 2*time.Second, 2*time.Second }, other)
	if err := r.confirmLead(t.Context()); err != nil { // the term's barrier is behind it
		t.Fatal(err)
	}
	other.mu.Lock()
	other.silent, other.hang = true, true
	other.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := r.Read(ctx, false); !errors.Is(err, context.DeadlineExceeded) { // its check goes on
		t.Fatalf("a read without a quorum: %v", err)
	}
	if err := r.raft().RemoveServer("m1", 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel = context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	v, err := r.Read(ctx, false)
	if err != nil {
		t.Fatalf("a read from the only voter: %v", err)
	}
	v.Release()
}

// A follower of the library rejects entries that it has already compacted. A leader that missed the acknowledgements
// then steps back, further and further.
func TestPlainFollowerRejectsWhatItHasCompacted(t *testing.T) {
	p := plainFollower(t)
	if r := p.appendNoops(2, 1, 1, 2, 40, 2, 40); !r.Success {
		t.Fatalf("entries: %+v", r)
	}
	if err := p.logs.DeleteRange(1, 30); err != nil { // as after a snapshot
		t.Fatal(err)
	}
	if r := p.appendNoops(2, 20, 2, 21, 41, 2, 41); r.Success {
		t.Error("the entries were taken; the trap was that they never are")
	}
}

// A leader that missed acknowledgements repeats entries, or sends its snapshot instead. The follower may have
// compacted its log beyond both.
func TestAFollowerAcknowledgesWhatItHasCompacted(t *testing.T) {
	follower, donor, _, _ := followerAndDonor(t)
	older, source := sourceOf(t, donor, -1, nil)
	fill(t, donor, 101, 10)
	if _, err := donor.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	term := older.Raft.Term
	leader := newFakeLeader(t, follower, term+1)
	newer, err := leader.install(donor, -1, nil)
	if err != nil {
		t.Fatal(err)
	}
	from, k := older.Raft.Index, newer.Raft.Index
	if err := leader.send(older, source); err != nil || source.sent != 0 {
		t.Errorf("an older snapshot: %d bytes sent, %v", source.sent, err)
	}
	for _, c := range []struct {
		name                   string
		leaderTerm, prev, last uint64
		termOfEntries          uint64
		success                bool
		lastIndex              uint64
	}{
		{"no entries", term + 1, from, from, term, true, k},
		{"from the first entry on", term + 1, 0, from, term, true, k},
		{"up to before the snapshot's end", term + 1, from, k - 1, term, true, k},
		{"up to the snapshot's end", term + 1, from, k, term, true, k},
		{"from a deposed leader", term, from, k - 1, term, false, k},
		{"beyond the snapshot", term + 1, from, k + 2, term, true, k + 2},
		{"beyond the log", term + 1, from, k + 5, term, true, k + 5},
	} {
		leader.term = c.leaderTerm
		r := leader.appendNoops(c.prev, min(c.prev, term), c.prev+1, c.last, c.termOfEntries, c.last)
		if got := follower.raft().LastIndex(); r.Success != c.success || got != c.lastIndex {
			t.Errorf("%s: success %t, last index %d; want %t, %d", c.name, r.Success, got, c.success, c.lastIndex)
		}
	}
	if got, commit := lastSeq(t, follower), follower.raft().CommitIndex(); got != 200 || commit != k+5 {
		t.Errorf("last seq %d, commit index %d; want 200, %d", got, commit, k+5)
	}
	older.Raft.Term++
	if err := leader.send(older, source); err == nil {
		t.Error("an older snapshot of another history was acknowledged")
	}
}

func TestEntriesThatContradictASnapshotAreRefused(t *testing.T) {
	for _, n := range []uint64{2, 5} { // they end before the snapshot, or beyond it
		follower, donor, _, fatal := followerAndDonor(t)
		leader := newFakeLeader(t, follower, 99)
		meta, err := leader.install(donor, -1, nil)
		if err != nil {
			t.Fatal(err)
		}
		req := &raft.AppendEntriesRequest{RPCHeader: leader.header(), Term: 99, PrevLogEntry: meta.Raft.Index - 3, PrevLogTerm: meta.Raft.Term}
		for i := range n {
			req.Entries = append(req.Entries, &raft.Log{Index: req.PrevLogEntry + 1 + i, Term: 99, Type: raft.LogNoop})
		}
		err = leader.tr.AppendEntries("m0", follower.transport.LocalAddr(), req, new(raft.AppendEntriesResponse))
		if last := follower.raft().LastIndex(); err == nil || last != meta.Raft.Index || !errors.Is(<-fatal, ErrReopen) {
			t.Errorf("%d entries: the log ends at %d, %v", n, last, err)
		}
	}
}

// After a restart of Raft that has failed, Close finds an instance that has already ended.
func TestCloseAfterTheInstanceHasEnded(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	r.stopRaft()
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

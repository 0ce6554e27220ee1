package replica

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
)

// slowLog can delay the next sync of the log, or have no room for another segment.
type slowLog struct {
	vfs.FS
	gate    atomic.Pointer[chan struct{}]
	entered chan struct{} // receives when a sync is delayed
	full    atomic.Bool
}

func newSlowLog(under vfs.FS) *slowLog {
	l := &slowLog{entered: make(chan struct{}, 1)}
	l.FS = diskfault.Wrap(under, diskfault.Failing(func(op diskfault.Op) error {
		if filepath.Base(filepath.Dir(op.Path)) != datadir.WalDir {
			return nil
		}
		switch {
		case op.DataOnly:
			if g := l.gate.Swap(nil); g != nil {
				l.entered <- struct{}{}
				<-*g
			}
		case op.Kind == diskfault.Create && l.full.Load():
			return fmt.Errorf("create: %w", unix.ENOSPC)
		}
		return nil
	}))
	return l
}

// hold delays the next sync of the log until release is called.
func (l *slowLog) hold(t *testing.T) (release func()) {
	gate := make(chan struct{})
	var once atomic.Bool
	release = func() {
		if !once.Swap(true) {
			close(gate)
		}
	}
	t.Cleanup(release)
	l.gate.Store(&gate)
	return release
}

// While a leader's disk writes an entry, the followers already receive it, and after one
// answer the library considers it committed. No answer, reader or follower may show it
// yet.
func TestALeaderSendsAnEntryWhileItsDiskWritesIt(t *testing.T) {
	disk := newSlowLog(vfs.Default)
	others := []*yesMan{new(yesMan), new(yesMan)}
	r := leaderOf(t, func(c *Config) { c.FS = disk }, others...)
	seq := fill(t, r, 1, 2)
	last := r.raft().LastIndex()
	for _, y := range others {
		await(t, "the others know of all commits", func() bool { return y.seen().commit == last })
	}

	release := disk.hold(t)
	answered := make(chan error, 1)
	go func() {
		_, err := r.ProposeBatch(context.Background(), testBatch(t, 1, seq+1, 1)).Wait()
		answered <- err
	}()
	<-disk.entered
	for _, y := range others {
		await(t, "the others have the entry", func() bool { return y.seen().last > last })
	}
	await(t, "the library takes it for committed", func() bool { return r.raft().CommitIndex() > last })
	for _, y := range others {
		appends := y.seen().appends
		await(t, "more requests", func() bool { return y.seen().appends > appends+2 })
		if got := y.seen().commit; got > last {
			t.Errorf("a follower was told of the commit of %d before it was on the leader's disk", got)
		}
	}
	if got := lastSeq(t, r); got != seq {
		t.Errorf("a reader sees seq %d before it was on the leader's disk, want %d", got, seq)
	}
	if applied, _ := r.machine.Applied(); applied > last {
		t.Errorf("entry %d was applied before it was on the leader's disk", applied)
	}
	select {
	case err := <-answered:
		t.Fatalf("the batch was answered with %v before it was on the leader's disk", err)
	default:
	}
	release()
	if err := <-answered; err != nil {
		t.Error(err)
	}
	for _, y := range others {
		await(t, "the others are told of the commit", func() bool { return y.seen().commit > last })
	}
}

// sendCommand sends one entry. The channel receives the result.
func (f *fakeLeader) sendCommand(prev, prevTerm, index uint64, l raft.Log) <-chan error {
	result := make(chan error, 1)
	l.Index, l.Term = index, f.term
	request := &raft.AppendEntriesRequest{
		RPCHeader: f.header(), Term: f.term, PrevLogEntry: prev, PrevLogTerm: prevTerm,
		Entries: []*raft.Log{&l},
	}
	pipe, err := f.tr.AppendEntriesPipeline("m0", f.target.transport.LocalAddr())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { pipe.Close() })
	future, err := pipe.AppendEntries(request, new(raft.AppendEntriesResponse))
	if err != nil {
		f.t.Fatal(err)
	}
	go func() {
		err := future.Error()
		if err == nil && !future.Response().Success {
			err = errors.New("rejected")
		}
		result <- err
	}()
	return result
}

// A follower hands the next request to Raft while its disk writes the one before. It
// answers each request only when the entries are on disk.
func TestAFollowerAcknowledgesWhatItsDiskHas(t *testing.T) {
	disk := newSlowLog(vfs.Default)
	r, _, _ := single(t, func(c *Config) {
		c.FS, c.Peers = disk, []datadir.Peer{{ID: "m0", Address: c.Address}, {ID: "m1", Address: "127.0.0.1:1"}, {ID: "m2", Address: "127.0.0.1:2"}}
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease = time.Minute, time.Minute, time.Minute
	})
	leader := newFakeLeader(t, r, 5)
	leader.appendNoops(1, 1, 2, 2, 5, 0)
	release := disk.hold(t)
	first := leader.sendCommand(2, 5, 3, asBatch([]byte("a")))
	<-disk.entered
	second := leader.sendCommand(3, 5, 4, asBatch([]byte("b")))
	await(t, "Raft has the second entry", func() bool { return r.raft().LastIndex() == 4 })
	for _, answer := range []<-chan error{first, second} {
		select {
		case err := <-answer:
			t.Fatalf("answered with %v while the disk writes", err)
		default:
		}
	}
	release()
	for i, answer := range []<-chan error{first, second} {
		if err := <-answer; err != nil {
			t.Errorf("entry %d: %v", i+3, err)
		}
	}
}

// Entries that do not fit on the disk are not acknowledged. Once there is room, the
// member accepts them without a restart of the process.
func TestEntriesThatDoNotFitAreNotAcknowledged(t *testing.T) {
	disk := newSlowLog(vfs.Default)
	r, _, fatal := single(t, func(c *Config) {
		c.FS, c.Peers = disk, []datadir.Peer{{ID: "m0", Address: c.Address}, {ID: "m1", Address: "127.0.0.1:1"}, {ID: "m2", Address: "127.0.0.1:2"}}
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease = time.Minute, time.Minute, time.Minute
		c.WAL.SegmentBytes, c.WAL.RecycleFiles = 16<<10, 1
	})
	leader := newFakeLeader(t, r, 5)
	leader.appendNoops(1, 1, 2, 2, 5, 0)
	disk.full.Store(true)
	data := make([]byte, 10_000) // one entry fits into a segment
	index, acknowledged := uint64(3), uint64(2)
	for ; ; index++ {
		if err := <-leader.sendCommand(index-1, 5, index, asBatch(data)); err != nil {
			break
		}
		if acknowledged = index; index > 10 {
			t.Fatal("the disk is not full")
		}
	}
	await(t, "Raft starts again", func() bool { return testutil.ToFloat64(r.metrics.raftRestarts) > 0 })
	disk.full.Store(false)
	await(t, "the entry is taken", func() bool {
		return <-leader.sendCommand(index-1, 5, index, asBatch(data)) == nil
	})
	if last, err := r.logs.LastIndex(); last != index || index != acknowledged+1 || err != nil {
		t.Errorf("the log ends at %d, %d was acknowledged last: %v", last, acknowledged, err)
	}
	select {
	case err := <-fatal:
		t.Error(err)
	default:
	}
}

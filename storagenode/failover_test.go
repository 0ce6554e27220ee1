package storagenode_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// writer appends to one instrument until it is stopped, like a real writer. After an
// error it opens its stream again with a higher epoch and continues where the stream
// ends.
type writer struct {
	c    *cluster
	name string

	mu    sync.Mutex
	acked uint64
	err   error
}

// run writes until stop is closed.
func (w *writer) run(stop <-chan struct{}, done *sync.WaitGroup) {
	defer done.Done()
	for epoch := uint64(1); ; epoch++ {
		select {
		case <-stop:
			return
		default:
		}
		if err := w.session(stop, epoch); err != nil {
			time.Sleep(5 * time.Millisecond)
		}
	}
}

func (w *writer) session(stop <-chan struct{}, epoch uint64) error {
	var leader *member
	for _, m := range w.c.members {
		if m.leads() {
			leader = m
		}
	}
	if leader == nil {
		return rpcerr.ErrNotLeader
	}
	ctx, cancel := context.WithTimeout(transport.WithIdentity(context.Background(), clusterName, shardName), testTimeout)
	defer cancel()
	opened, err := leader.ingest().OpenStream(ctx, &storagepb.OpenStreamRequest{Instrument: w.name, Epoch: epoch})
	if err != nil {
		return err
	}
	if err := w.resume(opened.LastSeq); err != nil {
		return err
	}
	stream, err := leader.ingest().Append(ctx)
	if err != nil {
		return err
	}
	go func() {
		for next := opened.LastSeq + 1; ; next += 10 {
			b, err := record.AppendBatch(nil, epoch, records(w.name, next, 10))
			if err != nil || stream.Send(&storagepb.AppendRequest{Batch: b}) != nil {
				return
			}
			select {
			case <-stop:
				stream.CloseSend()
				return
			default:
			}
		}
	}()
	for {
		a, err := stream.Recv()
		if err != nil {
			return err
		}
		if a.Error != nil {
			return rpcerr.FromProto(a.Error)
		}
		w.mu.Lock()
		w.acked = a.LastSeq
		w.mu.Unlock()
	}
}

// resume checks that no acknowledged record is missing.
func (w *writer) resume(last uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last < w.acked {
		w.err = fmt.Errorf("%d records were acknowledged, the stream ends at %d", w.acked, last)
		return w.err
	}
	w.acked = last
	return nil
}

func (w *writer) state() (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acked, w.err
}

func (w *writer) await(t *testing.T, more uint64) {
	t.Helper()
	start, _ := w.state()
	eventually(t, "the writer goes on", func() bool { now, _ := w.state(); return now >= start+more })
}

// finish stops the writer and returns the stream's last sequence number.
func (w *writer) finish(t *testing.T, stop chan struct{}, done *sync.WaitGroup) uint64 {
	t.Helper()
	close(stop)
	done.Wait()
	acked, err := w.state()
	if err != nil {
		t.Fatal(err)
	}
	last := open(t, w.c.leader(), w.name, 1<<40).LastSeq
	if last < acked {
		t.Fatalf("acknowledged %d, stored %d", acked, last)
	}
	return last
}

func startWriter(c *cluster, name string) (*writer, chan struct{}, *sync.WaitGroup) {
	w := &writer{c: c, name: name}
	stop, done := make(chan struct{}), new(sync.WaitGroup)
	done.Add(1)
	go w.run(stop, done)
	return w, stop, done
}

func TestLeaderIsLostWithBatchesInFlight(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, 3, nil)
	c.leader()
	w, stop, done := startWriter(c, "A")
	for range 3 {
		w.await(t, uint64(200+random.IntN(400)))
		lost := c.leader()
		lost.stop()
		w.await(t, 200)
		lost.restart()
	}
	c.same("A", w.finish(t, stop, done))
}

func TestLeadershipIsHandedOverUnderLoad(t *testing.T) {
	long.Scenario(t)
	c := newCluster(t, 3, patient)
	c.leader()
	w, stop, done := startWriter(c, "A")
	for range 4 {
		w.await(t, 300)
		if from, to := handOver(t, c, ""); to == from || to == "" {
			t.Fatalf("%s handed over to %q", from, to)
		}
	}
	target := c.followers()[0]
	if _, to := handOver(t, c, target.id); to != target.id {
		t.Fatalf("handed over to %s, want %s", to, target.id)
	}
	c.same("A", w.finish(t, stop, done))
}

// handOver transfers leadership, again if it changes by itself on a busy machine.
func handOver(t *testing.T, c *cluster, id string) (from, to string) {
	t.Helper()
	for {
		leader := c.leader()
		if leader.id == id {
			return "", id
		}
		r, err := leader.admin().TransferLeadership(testContext(t), &storagepb.TransferLeadershipRequest{Id: id})
		if err == nil {
			return leader.id, r.LeaderId
		}
		if e := rpcerr.FromError(err); e == nil || !rpcerr.Retryable(e.Code) {
			t.Fatal(err)
		}
	}
}

func TestAllMembersRestart(t *testing.T) {
	c := newCluster(t, 3, nil)
	write(t, c.leader(), "A", 1, 5000, 100)
	write(t, c.leader(), "B", 1, 50, 10)
	for _, m := range c.members {
		m.stop()
	}
	for _, m := range c.members {
		m.restart()
	}
	c.same("A", 5000)
	c.same("B", 50)
	if last := write(t, c.leader(), "A", 2, 100, 10); last != 5100 {
		t.Fatalf("last seq %d, want 5100", last)
	}
	c.same("A", 5100)
}

// A follower that has just started has never connected to the other followers. It must still reach them if
// DNS fails when the leader dies.
func TestFailoverWhileNamesCanNotBeLookedUp(t *testing.T) {
	var away atomic.Bool
	lookup := func(ctx context.Context, host string) ([]string, error) {
		if away.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return []string{"127.0.0.1"}, nil
	}
	named := func(id, address string) string { return strings.Replace(address, "127.0.0.1", id+".test", 1) }
	c := newCluster(t, 3, func(cfg *replica.Config) {
		cfg.Address, cfg.Transport.Lookup = named(cfg.ID, cfg.Address), lookup
		cfg.Peers = slices.Clone(cfg.Peers)
		for i, p := range cfg.Peers {
			cfg.Peers[i].Address = named(p.ID, p.Address)
		}
	})
	for _, m := range c.followers() {
		m.stop()
		m.restart()
		eventually(t, "the follower is back", func() bool { return m.running.Load().replica.Ready() })
	}
	away.Store(true)
	c.leader().stop()
	c.leader()
}

// After restarts, a member's name can resolve to an address that now belongs to another member. That
// member's answers must not count twice.
func TestAMemberDoesNotAnswerForAnother(t *testing.T) {
	long.Scenario(t)
	var moved sync.Map // maps the dialled address to the one really reached
	c := newCluster(t, 5, func(cfg *replica.Config) {
		cfg.Transport.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if to, ok := moved.Load(address); ok {
				address = to.(string)
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	})
	leader, followers := c.leader(), c.followers()
	for _, gone := range followers[1:] {
		moved.Store(gone.address, followers[0].address)
	}
	for _, gone := range followers[1:] {
		gone.stop()
	}
	for end, epoch := time.Now().Add(3*time.Second), uint64(1); time.Now().Before(end); epoch++ {
		for _, m := range []*member{leader, followers[0]} {
			ctx, cancel := context.WithTimeout(testContext(t), 200*time.Millisecond)
			_, err := m.ingest().OpenStream(ctx, &storagepb.OpenStreamRequest{Instrument: "A", Epoch: epoch})
			cancel()
			if err == nil {
				t.Fatalf("two of five members have committed an entry, at epoch %d", epoch)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	moved.Clear()
	for _, back := range followers[1:] {
		back.restart()
	}
	write(t, c.leader(), "A", 1, 10, 5)
	c.same("A", 10)
}

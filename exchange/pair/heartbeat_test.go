package pair

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

func TestHeartbeats(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var nodes [2]*Node
	for i := range nodes {
		if nodes[i], err = New(Config{Cluster: "test", Partner: l.Addr().String()}); err != nil {
			t.Fatal(err)
		}
		defer nodes[i].Close()
	}
	active, standby := nodes[0], nodes[1]
	standby.known.meet(active.process) // the active one has no server here
	s := grpc.NewServer()
	pb.RegisterPairServer(s, standby)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	c := heartbeats{partner: active.partner}
	defer c.close()
	request := active.request(pb.PairRole_PAIR_ROLE_ACTIVE)
	expect := func(role pb.PairRole) {
		t.Helper()
		if answer, err := c.send(t.Context(), request, time.Minute); answer.GetRole() != role {
			t.Fatalf("%v, %v; want %v", answer, err, role)
		}
	}

	expect(pb.PairRole_PAIR_ROLE_STARTING)
	first := c.stream
	standby.become(pb.PairRole_PAIR_ROLE_STANDBY, nil)
	expect(pb.PairRole_PAIR_ROLE_STANDBY)
	if c.stream != first || !locked(standby, standby.rules.Heard) {
		t.Errorf("same stream: %t; the standby has heard: %t", c.stream == first, locked(standby, standby.rules.Heard))
	}

	standby.mu.Lock() // it is frozen
	answer, err := c.send(t.Context(), request, 10*time.Millisecond)
	standby.mu.Unlock()
	if err == nil || c.stream != nil {
		t.Fatalf("%v, %v: the next request would get this one's late answer", answer, err)
	}
	standby.become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	expect(pb.PairRole_PAIR_ROLE_ACTIVE)

	if _, err := c.send(t.Context(), &pb.HeartbeatRequest{Cluster: "other"}, time.Minute); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("an exchange of another cluster: %v", err)
	}

	standby.lineage.fenced(7)
	third := active.request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)
	third.Process++
	if answer, err := c.send(t.Context(), third, time.Minute); err != nil || answer.GetPairIncarnation() != 0 {
		t.Errorf("a third exchange learns whom it may fence: %v, %v", answer, err)
	}

	expect(pb.PairRole_PAIR_ROLE_ACTIVE)
	close(standby.ended)
	if _, err := c.stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the stream to an exchange that has ended: %v", err)
	}
}

// Fewer heartbeats are sent only while they would have no news, and the shards still renew the lease in time.
func TestAnIdlePair(t *testing.T) {
	w := newWorld(t, 1)
	w.takeoverAfter = 6 * time.Second // the lease survives a stall of a quarter of this
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	x := w.fund()
	active, _, _ := w.connect(x)
	n := w.nodes[active]
	awaitIdle := func() <-chan struct{} {
		t.Helper()
		for sleep.For(ctx, time.Millisecond) {
			if traded := n.idleUntil(x.Published()); traded != nil {
				return traded
			}
		}
		t.Fatalf("the pair never becomes idle:\n%s\n%s", w.logs[0], w.logs[1])
		return nil
	}

	traded, before := awaitIdle(), x.Published()
	if n.idleUntil(before-1) != nil {
		t.Error("idle although the standby is behind")
	}
	if r := x.Router().Deposit(1, 1, 0); r.Reason != risk.OK {
		t.Fatal(r.Reason)
	}
	if awaitTick(ctx, 1000*time.Hour, traded) || ctx.Err() != nil {
		t.Fatal("a record does not end the wait")
	}
	if n.idleUntil(before) != nil {
		t.Error("idle although the standby has not heard of the record")
	}

	awaitIdle()
	sleep.For(ctx, n.rules.IdleInterval()) // until a heartbeat has set the timers of an idle pair
	w.end[1-active]()
	for gone := time.Now(); time.Since(gone) < w.takeoverAfter+n.rules.Interval(); time.Sleep(time.Millisecond) {
		if !n.lease.Holds() {
			t.Fatalf("no lease %v after the standby has gone:\n%s", time.Since(gone), w.logs[active])
		}
	}
}

func TestPartnerKnowsJournal(t *testing.T) {
	for want, partner := range map[string]pb.PairServer{
		"<nil>":           newNode(t, "127.0.0.1:1"),
		"upgrade it":      opening{away: new(atomic.Bool)},
		"does not answer": booting{up: new(atomic.Bool)},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		pb.RegisterPairServer(s, partner)
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		if err := newNode(t, l.Addr().String()).partnerKnowsJournal(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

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
	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/pairrules"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// heldBack sends nothing while a lock is held.
type heldBack struct {
	grpc.ServerStream
	*sync.Mutex
}

func (h heldBack) SendMsg(m any) error {
	h.Lock()
	defer h.Unlock()
	return h.ServerStream.SendMsg(m)
}

func TestHeartbeats(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	active, standby := newNode(t, l.Addr().String()), newNode(t, "127.0.0.1:1") // the active one has no server here
	var frozen sync.Mutex
	s := grpc.NewServer(grpc.StreamInterceptor(func(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
		return serve(srv, heldBack{stream, &frozen})
	}))
	pb.RegisterPairServer(s, standby)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	c := heartbeats{partner: active.partner}
	defer c.Rest()
	request := active.driver.Request(pb.PairRole_PAIR_ROLE_ACTIVE)
	expect := func(role pb.PairRole) {
		t.Helper()
		if answer, err := c.Beat(t.Context(), request, time.Minute); answer.GetRole() != role {
			t.Fatalf("%v, %v; want %v", answer, err, role)
		}
	}

	expect(pb.PairRole_PAIR_ROLE_STARTING)
	first := c.stream
	standby.driver.Become(pb.PairRole_PAIR_ROLE_STANDBY, nil)
	expect(pb.PairRole_PAIR_ROLE_STANDBY)
	if c.stream != first || !standby.driver.Status().Heard {
		t.Errorf("same stream: %t; the standby has heard: %t", c.stream == first, standby.driver.Status().Heard)
	}

	frozen.Lock()
	answer, err := c.Beat(t.Context(), request, 10*time.Millisecond)
	frozen.Unlock()
	if err == nil || c.stream != nil {
		t.Fatalf("%v, %v: the next request would get this one's late answer", answer, err)
	}
	standby.driver.Become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	expect(pb.PairRole_PAIR_ROLE_ACTIVE)

	if _, err := c.Beat(t.Context(), &pb.HeartbeatRequest{Cluster: "other"}, time.Minute); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("an exchange of another cluster: %v", err)
	}

	standby.driver.OnFence(7)
	third := active.driver.Request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)
	third.Process++
	if answer, err := c.Beat(t.Context(), third, time.Minute); err != nil || answer.GetPairIncarnation() != 0 {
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
	n, timing := w.nodes[active], pairrules.Timing{TakeoverAfter: w.takeoverAfter}
	awaitIdle := func() <-chan struct{} {
		t.Helper()
		for sleep.For(ctx, time.Millisecond) {
			if traded := n.driver.IdleUntil(x.Published()); traded != nil {
				return traded
			}
		}
		t.Fatalf("the pair never becomes idle:\n%s\n%s", w.logs[0], w.logs[1])
		return nil
	}

	traded, before := awaitIdle(), x.Published()
	if n.driver.IdleUntil(before-1) != nil {
		t.Error("idle although the standby is behind")
	}
	if r := x.Router().Deposit(1, 1, 0); r.Reason != risk.OK {
		t.Fatal(r.Reason)
	}
	if !sleep.Until(ctx, traded) {
		t.Fatal("a record does not end the wait")
	}
	if n.driver.IdleUntil(before) != nil {
		t.Error("idle although the standby has not heard of the record")
	}

	awaitIdle()
	sleep.For(ctx, timing.IdleInterval()) // until a heartbeat has set the timers of an idle pair
	w.end[1-active]()
	for gone := time.Now(); time.Since(gone) < w.takeoverAfter+timing.Interval(); time.Sleep(time.Millisecond) {
		if !n.lease.Holds() {
			t.Fatalf("no lease %v after the standby has gone:\n%s", time.Since(gone), w.logs[active])
		}
	}
}

func TestPartnerKnowsJournal(t *testing.T) {
	for want, partner := range map[string]pb.PairServer{
		fmt.Sprint(feature.Newest, nil): newNode(t, "127.0.0.1:1"),
		fmt.Sprint(feature.Direct, nil): opening{away: new(atomic.Bool)},
		"does not answer":               booting{up: new(atomic.Bool)},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		pb.RegisterPairServer(s, partner)
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		if got := fmt.Sprint(newNode(t, l.Addr().String()).driver.PartnerLevel(t.Context())); !strings.Contains(got, want) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

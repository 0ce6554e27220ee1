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

	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// Fewer heartbeats are sent only while they would have no news, and the shards still renew the lease in time.
func TestAnIdlePair(t *testing.T) {
	long.Scenario(t)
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
		if !n.member.Lease.Holds() {
			t.Fatalf("no lease %v after the standby has gone:\n%s", time.Since(gone), w.logs[active])
		}
	}
}

func TestPartnerStatesItsLevel(t *testing.T) {
	for want, partner := range map[string]pb.PairServer{
		fmt.Sprint(feature.Known, nil): newNode(t, "127.0.0.1:1"),
		fmt.Sprint(0, nil):             opening{away: new(atomic.Bool)},
		"does not answer":              booting{up: new(atomic.Bool)},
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

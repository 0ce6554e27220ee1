package pair

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// withBacklog returns a pair whose active exchange has no subscriber. Only its outbox has account 1, and the standby knows.
func withBacklog(t *testing.T) (w *world, x *exchange.Exchange) {
	w = newWorld(t, 1)
	w.external, w.takeoverAfter = true, time.Second
	w.run()
	x = w.awaitActive()
	active, _, other := w.connect(x)
	awaitStandby(t, other)
	delivering, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.deliver(delivering, x.Config().OutboxDir) })
	err := x.WaitDurable(t.Context(), x.Published()) // the journal has begun
	stop()
	running.Wait()
	if err != nil {
		t.Fatal(err)
	}
	w.until("the account", func() bool { return x.Router().OpenAccount(1).Reason == risk.AccountExists })
	w.until("the standby hears of the backlog", func() bool { return w.nodes[1-active].driver.Status().Owed.Through == x.Published() })
	return w, x
}

func (w *world) awaitHold(standby int, conn *grpc.ClientConn) {
	w.t.Helper()
	w.until("the standby says why it waits", func() bool {
		r, _ := pb.NewControlClient(conn).Role(w.t.Context(), &pb.RoleRequest{})
		return r.GetMissingRecords() > 0 && strings.Contains(w.logs[standby].String(), "takeover ADDRESS --accept-loss")
	})
}

// A subscriber outlives its exchange. The standby waits for it.
func TestABacklogIsDeliveredBeforeTheTakeover(t *testing.T) {
	long.Scenario(t)
	w, x := withBacklog(t)
	active, _, other := w.connect(x)
	w.end[active]()
	w.awaitHold(1-active, other)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { w.deliver(t.Context(), x.Config().OutboxDir) })
	w.until("the takeover", func() bool { return w.current[1-active].Load() != nil })
	if a, _ := w.current[1-active].Load().Router().Account(1); a.ID != 1 {
		t.Error("the account is lost")
	}
}

func TestOnlyAPersonGivesUpABacklog(t *testing.T) {
	long.Scenario(t)
	w, x := withBacklog(t)
	active, conn, other := w.connect(x)
	if _, err := recorderpb.NewTakeoverClient(conn).AcceptLoss(t.Context(), &recorderpb.AcceptLossRequest{}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("the active exchange: %v", err)
	}
	w.net.Impose(netfault.Fault{Blackhole: true}, netfault.Both(names[0], names[1])...)
	w.awaitHold(1-active, other)

	fresh := newNode(t, "127.0.0.1:1")
	fresh.base.Store(&exchange.Config{Config: recorder.Config{Shards: w.direct, OutboxDir: filepath.Join(t.TempDir(), "outbox")}, Instruments: w.set})
	w.until("the journal hears of the backlog", func() bool { return fresh.driver.CheckOwed(t.Context()) != nil })
	if _, err := fresh.driver.Open(t.Context()); !errors.Is(err, pairing.ErrOwed) {
		t.Fatalf("an exchange with an empty disk: %v", err)
	}

	want := x.Published() - x.Durable()
	if lost, err := recorderpb.NewTakeoverClient(other).AcceptLoss(t.Context(), &recorderpb.AcceptLossRequest{}); lost.GetRecords() != want {
		t.Fatalf("%v, %v; want %d records", lost, err, want)
	}
	w.until("the old exchange counts its loss", func() bool { return w.nodes[active].driver.Status().Lost == want })
}

// The exchange has ended, but the standby waits for its records. If it stood by too, nobody would deliver them.
func TestAChangeOfRolesThatLeavesABacklogIsUndone(t *testing.T) {
	long.Scenario(t)
	w, x := withBacklog(t)
	active, _, _ := w.connect(x)
	resumes := func() {
		t.Helper()
		w.until("a new role", func() bool { return w.current[active].Load() != x })
		x = w.awaitActive()
		if a, _ := x.Router().Account(1); a.ID != 1 {
			t.Fatal("the account is lost")
		}
	}
	w.nodes[active].driver.Resign() // as if delivery had failed just after the checks
	resumes()

	config := exchange.Config{Config: recorder.Config{Shards: w.direct, SegmentRecords: 4096, QuotaBytes: 64 << 20, ExternalSubscriber: true}, Instruments: w.set}
	config.OnFence = w.nodes[1-active].driver.OnFence // it stands in for the partner; the pair would wait a minute for a stranger
	failAfterFence := func(meanwhile func()) {
		t.Helper()
		config.OutboxDir = filepath.Join(t.TempDir(), "outbox")
		config.Yield = func(context.Context, time.Time) error { meanwhile(); return context.Canceled }
		if _, err := exchange.Open(t.Context(), config); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	failAfterFence(func() {})
	resumes()
	failAfterFence(resumes) // a slow takeover still announces itself

	earlier := newNode(t, "127.0.0.1:1")
	earlier.base.Store(new(config))
	w.until("an older outbox gives way", func() bool { return errors.Is(earlier.driver.CheckOwed(t.Context()), pairing.ErrOwed) })
}

// deliver runs an external subscriber until ctx ends.
func (w *world) deliver(ctx context.Context, dir string) {
	c, err := client.New(w.direct, client.Options{})
	if err != nil {
		w.t.Error(err)
		return
	}
	defer c.Close()
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{OutboxDir: dir, Client: c})
	if err == nil {
		err = p.Run(ctx)
	}
	if err != nil {
		w.t.Error(err)
	}
}

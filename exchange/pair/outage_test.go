package pair

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// connect returns which member x is, and connections to it and to the other one.
func (w *world) connect(x *exchange.Exchange) (member int, to, other *grpc.ClientConn) {
	w.t.Helper()
	if w.current[1].Load() == x {
		member = 1
	}
	var conns [2]*grpc.ClientConn
	for i, address := range w.servers {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			w.t.Fatal(err)
		}
		w.t.Cleanup(func() { conn.Close() })
		conns[i] = conn
	}
	return member, conns[member], conns[1-member]
}

// While the shards accept no records, there is no handover. The standby could not start, and would later void records
// that only the active exchange has.
func TestNoHandoverWithoutStorage(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.takeoverAfter = 3 * time.Second // so that a busy machine neither lets the lease expire nor makes the standby answer too late
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	x := w.fund()
	active, conn, other := w.connect(x)
	awaitStandby(t, other)
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
		if has, err := w.nodes[active].driver.Ask(ctx, recorderpb.PairRole_PAIR_ROLE_ACTIVE); err == nil && has.GlobalSeq == x.Published() && x.Durable() == x.Published() {
			break
		}
		if time.Now().After(end) {
			t.Fatal("the standby does not catch up")
		}
	}
	heal := w.net.Impose(netfault.Fault{Blackhole: true}, append(netfault.Both(names[0], store), netfault.Both(names[1], store)...)...)
	if _, err := recorderpb.NewPairClient(conn).Handover(ctx, &recorderpb.HandoverRequest{}); status.Code(err) != codes.FailedPrecondition {
		t.Fatalf("an exchange without a backlog: %v", err)
	}
	if r := x.Router().Deposit(1, 5, 77); r.Reason != risk.OK {
		t.Fatal(r.Reason)
	}
	if _, err := recorderpb.NewPairClient(conn).Handover(ctx, &recorderpb.HandoverRequest{}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("got %v", err)
	}
	if r := x.Router().Deposit(1, 6, 78); r.Reason != risk.OK {
		t.Errorf("after the attempt: %v", r.Reason)
	}
	heal()
	if err := x.WaitDrained(ctx); err != nil {
		t.Error(err)
	}
	if _, err := recorderpb.NewPairClient(conn).Handover(ctx, &recorderpb.HandoverRequest{}); err != nil {
		t.Error(err)
	}
}

func awaitStandby(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if _, err := pb.NewControlClient(conn).Role(t.Context(), &pb.RoleRequest{}); err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal("nobody stands by")
		}
	}
}

// An exchange that is told to stop while the shards accept no records keeps trading, because the standby could not.
// When the shards are back, the standby takes over without loss.
func TestAnExchangeEndsOnceTheOtherCanTakeOver(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.closeWait = time.Minute
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	x := w.fund()
	active, _, other := w.connect(x)
	awaitStandby(t, other)
	heal := w.net.Impose(netfault.Fault{Blackhole: true}, append(netfault.Both(names[0], store), netfault.Both(names[1], store)...)...)
	var balance int64
	for i := range uint64(20) { // for longer than the other one needs to notice that nobody trades
		r := x.Router().Deposit(1, 5, 77+i)
		// A late heartbeat interrupts the lease. An exchange that has stopped would never get it back.
		for end := time.Now().Add(10 * time.Second); (r.Reason == risk.Unavailable || r.Reason == risk.Uncertain) && time.Now().Before(end); time.Sleep(time.Millisecond) {
			r = x.Router().Deposit(1, 5, 77+i)
		}
		if r.Reason != risk.OK {
			t.Fatalf("deposit %d during the outage: %v", i, r.Reason)
		}
		if i == 0 {
			w.end[active]() // with a record that the shards lack
		}
		balance = r.Balance
		time.Sleep(50 * time.Millisecond)
	}
	heal()
	if !wait.Holds(20*time.Second, func() bool { return w.current[1-active].Load() != nil }) {
		t.Fatal("the other exchange does not take over")
	}
	if a, _ := w.current[1-active].Load().Router().Account(1); a.Balance != balance {
		t.Errorf("the other exchange has a balance of %d, the first one had %d", a.Balance, balance)
	}
}

// A standby that reaches no shard cannot take over. So it answers the active exchange's heartbeats when they resume,
// and trading continues although the shards are still down.
func TestNoTakeoverWithoutStorage(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	x := w.fund()
	time.Sleep(500 * time.Millisecond) // until the other one is the standby
	heal := w.net.Impose(netfault.Fault{Blackhole: true}, append(netfault.Both(names[0], store), netfault.Both(names[1], store)...)...)
	defer heal()
	time.Sleep(500 * time.Millisecond) // the standby has noticed
	before := w.takeovers()
	join := w.net.Impose(netfault.Fault{Blackhole: true}, netfault.Both(names[0], names[1])...)
	time.Sleep(time.Second)
	if r := x.Router().Deposit(1, 5, 77); r.Reason != risk.Unavailable {
		t.Errorf("confirmed by nobody: %v", r.Reason)
	}
	join()
	if w.awaitActive() != x {
		t.Error("the other exchange has taken over")
	}
	if r := x.Router().Deposit(1, 5, 78); r.Reason != risk.OK {
		t.Error(r.Reason)
	}
	if n := w.takeovers() - before; n > 0 {
		t.Errorf("%d takeovers were tried", n)
	}
}

// takeovers returns how many takeovers have begun.
func (w *world) takeovers() (n int) {
	for _, l := range w.logs {
		n += strings.Count(l.String(), "taking over")
	}
	return n
}

// Heartbeats continue during a long request, such as a settlement with many orders.
func TestLongRequestsAreNoSilence(t *testing.T) {
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	nowhere := &client.Map{Cluster: "test", Shards: []client.Shard{{
		Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Members: []client.Member{{ID: "s1-0", Address: "127.0.0.1:1"}},
	}}}
	x, err := exchange.Open(t.Context(), exchange.Config{
		Config: recorder.Config{
			Shards: nowhere, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 64 << 20,
			Init: true, OfflineAfter: time.Millisecond, StorageWait: 100 * time.Millisecond, CloseWait: time.Millisecond,
		},
		Instruments: set,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	n := newNode(t, "127.0.0.1:1")
	n.driver.Become(recorderpb.PairRole_PAIR_ROLE_ACTIVE, nil)
	n.driver.Use(trading{Exchange: x, node: n})
	reported := make(chan uint64, 1)
	x.Router().Exclusive(func() {
		go func() { reported <- n.driver.Request(recorderpb.PairRole_PAIR_ROLE_ACTIVE).PublishedThrough }()
		select {
		case got := <-reported:
			if got != 6 {
				t.Errorf("%d records are published, want two of each of the 3 instruments", got)
			}
		case <-time.After(10 * time.Second):
			t.Error("it waits for the request")
		}
	})
}

// A shard with full disks answers reads. A standby that fenced its journal would stop the active exchange, and could
// not start.
func TestNoChangeOfRolesWhileAShardIsFull(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.takeoverAfter = 3 * time.Second // as in TestNoHandoverWithoutStorage
	var full atomic.Bool
	var told, opened atomic.Int64 // while it is full
	w.intercept = func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if full.Load() && method == storagepb.Journal_Open_FullMethodName {
			opened.Add(1)
		}
		err := invoke(ctx, method, req, reply, cc, opts...)
		if st, is := reply.(*storagepb.StatusResponse); is && full.Load() {
			st.RefusesAppends = "the disk of the leader is full"
			told.Add(1)
		}
		return err
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	active, conn, other := w.connect(w.fund())
	awaitStandby(t, other)
	full.Store(true)
	if _, err := recorderpb.NewPairClient(conn).Handover(ctx, &recorderpb.HandoverRequest{}); !strings.Contains(fmt.Sprint(err), "is full") {
		t.Fatalf("the handover: %v", err)
	}

	w.net.Impose(netfault.Fault{Blackhole: true}, netfault.Both(names[0], names[1])...)
	for before := told.Load(); told.Load() < before+10 && opened.Load() == 0 && sleep.For(ctx, time.Millisecond); {
	}
	if opened.Load() > 0 {
		t.Fatal("the standby has begun to take over")
	}
	full.Store(false)
	for w.current[1-active].Load() == nil {
		if !sleep.For(ctx, time.Millisecond) {
			t.Fatal("the standby does not take over once there is room")
		}
	}
}

// A takeover that stops halfway has fenced the other exchange for nothing. So a stop lets it finish.
func TestAStopLetsATakeoverFinish(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.takeoverAfter = time.Second
	var stop atomic.Pointer[func()]
	w.intercept = func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if end := stop.Load(); end != nil && method == storagepb.Journal_Open_FullMethodName {
			(*end)()
		}
		return invoke(ctx, method, in, out, cc, options...)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	x := w.fund()
	active, _, other := w.connect(x)
	awaitStandby(t, other)
	if err := x.WaitDrained(ctx); err != nil {
		t.Fatal(err)
	}
	finished := func() int { return strings.Count(w.logs[1-active].String(), `msg="taken over"`) }
	begun, before := w.takeovers(), finished()
	stop.Store(new(func() {
		if w.takeovers() > begun {
			w.end[1-active]()
		}
	}))
	defer w.net.Impose(netfault.Fault{Blackhole: true}, slices.Concat(netfault.Both(names[active], store), netfault.Both(names[0], names[1]))...)()
	if !wait.Holds(20*time.Second, func() bool { return finished() != before }) {
		t.Fatalf("the takeover is not finished:\n%s", w.logs[1-active])
	}
}

// The shard gets its records when it is back, from whichever exchange is active then.
func TestRolesChangeWhileAnInstrumentShardIsDown(t *testing.T) {
	long.Scenario(t)
	w := newWorldOf(t, 1,
		localcluster.Shard{Name: "s1", Instruments: []string{record.AccountStream}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{"IF2501", "IC2501", "IH2501"}, Replicas: 1})
	w.takeoverAfter, w.closeWait = 1500*time.Millisecond, 10*time.Second
	w.run()
	first, conn, _ := w.connect(w.fund())
	down := w.cluster.Of("s2")[0].ID
	if err := w.cluster.KillNode(down); err != nil {
		t.Fatal(err)
	}
	submit := func(id uint64) {
		t.Helper()
		w.until("a durable order", func() bool {
			out, _ := pb.NewOrderEntryClient(conn).Submit(t.Context(), &pb.SubmitRequest{
				Instrument: "IF2501", Account: 1, ClientOrderId: id, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, PriceTicks: 19500, Volume: 1,
				Durable: true, Resend: true,
			})
			return out.GetDurable()
		})
	}
	submit(1)
	w.until("the handover", func() bool {
		_, err := recorderpb.NewPairClient(conn).Handover(t.Context(), &recorderpb.HandoverRequest{})
		return err == nil
	})
	submit(2)
	w.until("the first exchange stands by", func() bool { return w.current[first].Load() == nil && w.nodes[1-first].driver.Status().Covered })
	heal := w.net.Impose(netfault.Fault{Blackhole: true}, slices.Concat(netfault.Both(names[1-first], store), netfault.Both(names[0], names[1]))...)
	w.until("the takeover", func() bool { return w.current[first].Load() != nil })
	heal()
	submit(3)
	if err := w.cluster.StartNode(t.Context(), down); err != nil {
		t.Fatal(err)
	}
	x := w.awaitActive()
	w.checkState(x)
	if got := x.Stats().Core.Orders; got != 3 {
		t.Errorf("%d orders, want 3", got)
	}
}

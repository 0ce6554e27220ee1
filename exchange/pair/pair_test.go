package pair

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

var (
	seedFlag   = flag.Uint64("seed", 0, "seed of the faults; 0 for a random one")
	roundsFlag = flag.Int("rounds", 12, "faults, one after the other")
)

// The test binary stands in for a storage node.
func TestMain(m *testing.M) { testcluster.Main(m) }

const store = "store"

var names = [2]string{"a", "b"}

// world is two exchanges and a shard, with a network between them that fails.
type world struct {
	t       *testing.T
	net     *netfault.Network
	cluster *localcluster.Cluster
	direct  *client.Map // bypasses the faults
	shards  *client.Map // subject to the faults
	current [2]atomic.Pointer[exchange.Exchange]
	nodes   [2]*Node
	logs    [2]*testlog.Buffer
	servers [2]string // of the exchanges, bypassing the faults
	dirs    [2]string // of the outboxes; by default new ones
	end     [2]context.CancelFunc
	// closeWait is exchange.Config.CloseWait.
	closeWait time.Duration
	// takeoverAfter is Config.TakeoverAfter.
	takeoverAfter time.Duration
	// membersEvery is client.Options.MembersEvery.
	membersEvery time.Duration
	// intercept, if set, sees the exchanges' unary calls.
	intercept grpc.UnaryClientInterceptor
	// external is exchange.Config.ExternalSubscriber.
	external bool
	// set and follow are exchange.Config.Instruments and Follow.
	set    order.Set
	follow func(context.Context, *client.Client)
}

func newWorld(t *testing.T, seed uint64) *world {
	return newWorldOf(t, seed, localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: 1})
}

// newWorldOf returns a world with shards of one member each. Faults of store affect the first one.
func newWorldOf(t *testing.T, seed uint64, shards ...localcluster.Shard) *world {
	c := testcluster.Start(t, shards...).Cluster
	w := &world{t: t, net: netfault.New(seed), cluster: c, direct: c.Map(), logs: [2]*testlog.Buffer{{}, {}}, closeWait: 500 * time.Millisecond}
	w.takeoverAfter = 300 * time.Millisecond
	t.Cleanup(w.net.Close)
	var err error
	if w.set, err = order.DefaultSet(); err != nil {
		t.Fatal(err)
	}
	w.shards = &client.Map{Cluster: "test", Shards: slices.Clone(w.direct.Shards)}
	for i, s := range w.direct.Shards {
		host := store
		if i > 0 {
			host = s.Name
		}
		address, err := w.net.Serve(host, s.Members[0].Address)
		if err != nil {
			t.Fatal(err)
		}
		w.shards.Shards[i].Members = []client.Member{{ID: s.Members[0].ID, Address: address}}
	}
	return w
}

// start runs both exchanges until ctx ends.
func (w *world) start(ctx context.Context, running *sync.WaitGroup) {
	t := w.t
	var listeners [2]net.Listener
	var addresses [2]string
	for i, name := range names {
		var err error
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
		w.servers[i] = listeners[i].Addr().String()
		if addresses[i], err = w.net.Serve(name, listeners[i].Addr().String()); err != nil {
			t.Fatal(err)
		}
	}
	for i, name := range names {
		dial, err := w.net.Dialer(name)
		if err != nil {
			t.Fatal(err)
		}
		options := []grpc.DialOption{grpc.WithContextDialer(dial)}
		if w.intercept != nil {
			options = append(options, grpc.WithChainUnaryInterceptor(w.intercept))
		}
		logger := slog.New(slog.NewTextHandler(w.logs[i], nil))
		n, err := New(Config{
			Cluster: "test", Partner: addresses[1-i], Dial: options, TakeoverAfter: w.takeoverAfter, Log: logger,
			OnActive:  func(x *exchange.Exchange) { w.current[i].Store(x) },
			OnStandby: func(*exchange.Standby) { w.current[i].Store(nil) },
		})
		if err != nil {
			t.Fatal(err)
		}
		s, err := server.New(server.Options{Pair: n, Partner: n.Partner(), Describe: n.DescribeRole})
		if err != nil {
			t.Fatal(err)
		}
		running.Go(func() {
			if err := s.Serve(listeners[i]); err != nil {
				t.Error(err)
			}
		})
		own, end := context.WithCancel(ctx)
		w.nodes[i], w.end[i] = n, end
		running.Go(func() {
			defer s.Stop(0)
			defer n.Close()
			err := n.Run(own, exchange.Config{
				Config: recorder.Config{
					Shards: w.shards, OutboxDir: cmp.Or(w.dirs[i], filepath.Join(t.TempDir(), "outbox")), SegmentRecords: 4096, QuotaBytes: 64 << 20,
					ExternalSubscriber: w.external, Follow: w.follow,
					StorageWait: 3 * time.Second, OfflineAfter: 100 * time.Millisecond, CloseWait: w.closeWait,
					Client: client.Options{AttemptTimeout: 300 * time.Millisecond, RetryPauseMax: 50 * time.Millisecond, MembersEvery: w.membersEvery, Dial: options}, Log: logger,
				},
				Instruments: w.set, CheckpointEvery: 100 * time.Millisecond,
			}, s)
			if err != nil && !errors.Is(err, context.Canceled) {
				t.Errorf("exchange %s: %v", name, err)
			}
		})
	}
}

// run starts both exchanges until the test ends.
func (w *world) run() {
	var running sync.WaitGroup
	w.start(w.t.Context(), &running)
	w.t.Cleanup(running.Wait)
}

// until waits for a condition.
func (w *world) until(what string, holds func() bool) {
	w.t.Helper()
	if !wait.Holds(30*time.Second, holds) {
		w.t.Fatalf("%s: never\n%s\n\n%s", what, w.logs[0], w.logs[1])
	}
}

// acks are the times at which an exchange acknowledged orders.
type acks struct {
	exchange    *exchange.Exchange
	first, last time.Time // return of the first one, call of the last one
	n           int
}

// trade sends orders to exchange i whenever it is active, and returns the periods in which it acknowledged them.
func (w *world) trade(ctx context.Context, i int, seed uint64) (all []acks) {
	rng := rand.New(rand.NewPCG(seed, uint64(i)))
	for ctx.Err() == nil {
		x := w.current[i].Load()
		if x == nil {
			time.Sleep(time.Millisecond)
			continue
		}
		n := core.NewOrder{
			Instrument: record.MustSymbol("IF2501"), Account: 1 + rng.Uint64N(2), ClientOrderID: rng.Uint64(), Side: record.Side(1 + rng.IntN(2)),
			Offset: record.Open, Price: 19600 + rng.Int64N(9), Volume: 1,
		}
		called := time.Now()
		res := x.Router().Submit(&n)
		returned := time.Now()
		if res.Reason == risk.OK {
			if len(all) == 0 || all[len(all)-1].exchange != x {
				all = append(all, acks{exchange: x, first: returned})
			}
			last := &all[len(all)-1]
			last.last = called
			last.n++
		}
		time.Sleep(50 * time.Microsecond)
	}
	return all
}

// Under any network partition, two exchanges never acknowledge orders at the same time. After it heals, one of them
// trades, and its state matches its stored records.
func TestPartitions(t *testing.T) {
	long.Scenario(t)
	seed := *seedFlag
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed %d", seed)
	w := newWorld(t, seed)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	w.fund()

	trading, stop := context.WithCancel(ctx)
	var traders sync.WaitGroup
	var times [2][]acks
	for i := range names {
		traders.Go(func() { times[i] = w.trade(trading, i, seed) })
	}
	w.harm(rand.New(rand.NewPCG(seed, 9)))
	w.awaitActive()
	time.Sleep(200 * time.Millisecond)
	stop()
	traders.Wait()
	w.checkTimes(slices.Concat(times[0], times[1]))
	w.checkState(w.awaitActive())
}

// fund opens two accounts with money.
func (w *world) fund() *exchange.Exchange {
	w.t.Helper()
	x := w.awaitActive()
	for id := uint64(1); id <= 2; id++ {
		if r := x.Router().OpenAccount(id); r.Reason != risk.OK {
			w.t.Fatal(r.Reason)
		}
		if r := x.Router().Deposit(id, 1<<50, 0); r.Reason != risk.OK {
			w.t.Fatal(r.Reason)
		}
	}
	if err := x.WaitDrained(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	return x
}

// Clients send orders to both exchanges during handovers. No order is refused or lost, however long a handover takes.
func TestHandover(t *testing.T) {
	long.Scenario(t)
	for _, delay := range []time.Duration{0, 25 * time.Millisecond} {
		t.Run(fmt.Sprintf("storage %v away", delay), func(t *testing.T) { handOver(t, delay) })
	}
}

func handOver(t *testing.T, delay time.Duration) {
	w := newWorld(t, 1)
	w.closeWait, w.takeoverAfter = 30*time.Second, 3*time.Second // if either runs out, orders may be lost
	defer w.net.Impose(netfault.Fault{Delay: delay}, slices.Concat(netfault.Both(names[0], store), netfault.Both(names[1], store))...)()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.start(ctx, &running)
	x := w.fund()
	before := x.Stats().Core.Orders
	_, _, other := w.connect(x)
	awaitStandby(t, other)

	w.askBoth()
	before += 2
	trading, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	var sent atomic.Uint64
	var longest atomic.Int64
	var nodes [2]recorderpb.PairClient
	var controls [2]pb.ControlClient
	for i, address := range w.servers {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		nodes[i], controls[i] = recorderpb.NewPairClient(conn), pb.NewControlClient(conn)
		clients.Go(func() {
			for id := uint64(1); trading.Err() == nil; id++ {
				began := time.Now()
				r := &pb.SubmitRequest{
					Instrument: "IF2501", Account: 1 + id%2, ClientOrderId: 2*id + uint64(i), Side: pb.Side(1 + id%2), Offset: pb.Offset_OFFSET_OPEN, PriceTicks: 19600 + int64(id%7), Volume: 1,
				}
				out, err := pb.NewOrderEntryClient(conn).Submit(ctx, r)
				if err != nil || out.State == pb.OrderState_ORDER_STATE_REJECTED && out.RejectReason != risk.SelfTrade.String() && out.RejectReason != risk.PositionLimit.String() {
					t.Errorf("exchange %s: order %d: %v, %v", names[i], id, out, err)
					return
				}
				if out.State != pb.OrderState_ORDER_STATE_REJECTED {
					sent.Add(1)
				}
				longest.Store(max(longest.Load(), int64(time.Since(began))))
			}
		})
	}
	for n := 0; n < 6 && !t.Failed(); {
		for i := range nodes {
			res, err := nodes[i].Handover(t.Context(), &recorderpb.HandoverRequest{})
			if err == nil {
				t.Logf("exchange %s has handed over; requests waited %.1f ms", names[i], res.Milliseconds)
				n++
				if r, err := controls[i].Role(t.Context(), &pb.RoleRequest{}); err == nil && r.Active {
					t.Errorf("exchange %s has handed over, and says that it is active", names[i])
				}
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	stop()
	clients.Wait()
	x = w.awaitActive()
	w.checkState(x)
	if got := x.Stats().Core.Orders - before; got != sent.Load() {
		t.Errorf("%d orders were accepted, the exchange has %d", sent.Load(), got)
	}
	t.Logf("%d orders, longest wait %v", sent.Load(), time.Duration(longest.Load()))
}

// askBoth sends an order and a deposit to each exchange, and queries the result there at once. The active exchange answers.
func (w *world) askBoth() {
	w.t.Helper()
	for i, address := range w.servers {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			w.t.Fatal(err)
		}
		defer conn.Close()
		entry, own := pb.NewOrderEntryClient(conn), uint64(1)<<40+uint64(i)
		events, err := pb.NewMarketDataClient(conn).Executions(w.t.Context(), &pb.ExecutionsRequest{})
		if err == nil {
			_, err = events.Header() // it is subscribed
		}
		if err != nil {
			w.t.Fatal(err)
		}
		out, err := entry.Submit(w.t.Context(), &pb.SubmitRequest{
			Instrument: "IF2501", Account: 1, ClientOrderId: own, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, PriceTicks: 19500, Volume: 1,
		})
		if err != nil || out.OrderId == 0 {
			w.t.Fatal(out, err)
		}
		if e, err := events.Recv(); err != nil || e.Order.GetOrderId() != out.OrderId {
			w.t.Errorf("exchange %s: %v, %v", names[i], e, err)
		}
		if s, err := entry.OrderStatus(w.t.Context(), &pb.OrderStatusRequest{Account: 1, ClientOrderId: own}); err != nil || s.Answer.OrderId != out.OrderId || s.Live == nil {
			w.t.Errorf("exchange %s: %v, %v", names[i], s, err)
		}
		cash := &pb.CashRequest{Account: 2, Amount: 1000 + int64(i), Reference: own, Durable: true}
		first, err := pb.NewAccountsClient(conn).Deposit(w.t.Context(), cash)
		if err != nil {
			w.t.Fatal(err)
		}
		if again, err := pb.NewAccountsClient(conn).Deposit(w.t.Context(), cash); err != nil || again.Balance != first.Balance {
			w.t.Errorf("exchange %s: a deposit sent again: %v, %v, first %v", names[i], again, err, first)
		}
	}
}

// harm cuts links, one after the other.
func (w *world) harm(rng *rand.Rand) {
	links := []netfault.Link{{From: "a", To: "b"}, {From: "b", To: "a"}, {From: "a", To: store}, {From: store, To: "a"}, {From: "b", To: store}, {From: store, To: "b"}}
	for round := range *roundsFlag {
		var cut []netfault.Link
		for _, l := range links {
			if rng.IntN(3) == 0 {
				cut = append(cut, l)
			}
		}
		lasts := time.Duration(50+rng.IntN(1200)) * time.Millisecond
		w.t.Logf("round %d: %v cut for %v", round, cut, lasts)
		heal := w.net.Impose(netfault.Fault{Blackhole: true}, cut...)
		time.Sleep(lasts)
		heal()
		time.Sleep(time.Duration(rng.IntN(800)) * time.Millisecond)
	}
}

// awaitActive waits until an exchange takes orders.
func (w *world) awaitActive() *exchange.Exchange {
	w.t.Helper()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		for i := range w.current {
			x := w.current[i].Load()
			if x == nil {
				continue
			}
			bad := core.CancelOrder{Instrument: record.MustSymbol("IF2501"), Account: 1, OrderID: 1 << 60}
			if res := x.Router().Cancel(&bad); res.Reason != risk.Unavailable && res.Reason != risk.Uncertain {
				return x
			}
		}
	}
	w.t.Fatalf("no exchange takes orders:\n%s\n\n%s", w.logs[0], w.logs[1])
	return nil
}

// checkTimes checks that an exchange acknowledged no order that was sent after its successor's first acknowledgement.
func (w *world) checkTimes(all []acks) {
	slices.SortFunc(all, func(a, b acks) int { return a.first.Compare(b.first) })
	for i := 1; i < len(all); i++ {
		for k := range i {
			if late := all[k].last.Sub(all[i].first); late > 0 {
				w.t.Errorf("an exchange acknowledged orders for %v after the next one had begun", late)
			}
		}
	}
	sum := 0
	for _, a := range all {
		sum += a.n
	}
	w.t.Logf("%d orders acknowledged by %d exchanges", sum, len(all))
}

// checkState compares the exchange with a replay of what is stored.
func (w *world) checkState(x *exchange.Exchange) {
	w.t.Helper()
	if err := x.WaitDrained(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	c, err := client.New(w.direct, client.Options{})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	want, err := exchange.Rebuild(w.t.Context(), c, exchange.RebuildOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	got, err := x.State()
	if err != nil {
		w.t.Fatal(err)
	}
	if diff := got.Diff(want.State); diff != nil {
		w.t.Errorf("exchange and records differ: %v", fmt.Sprint(diff))
	}
}

// An exchange does not discard its records because a shard has lost them. If the outbox no longer has them either, the
// start fails and the outbox is kept.
func TestLostShardIsNoTakeover(t *testing.T) {
	first, second := newWorld(t, 1), newWorld(t, 2)
	config := exchange.Config{Config: recorder.Config{Shards: first.direct, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 64 << 20}, CheckpointEvery: -1}
	var err error
	if config.Instruments, err = order.DefaultSet(); err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	x.Router().OpenAccount(1)
	if closed, err := x.Close(); err != nil || !closed.Drained {
		t.Fatalf("%+v, %v", closed, err)
	}
	config.Shards = second.direct // these are empty
	files, err := filepath.Glob(filepath.Join(config.OutboxDir, "segment-*"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	n, err := New(Config{Cluster: "test", Partner: "127.0.0.1:1", TakeoverAfter: TakeoverMin})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	s, err := server.New(server.Options{Pair: n})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := n.Run(ctx, config, s); !errors.Is(err, recorder.ErrDiverged) {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(config.OutboxDir); err != nil {
		t.Error(err)
	}
}

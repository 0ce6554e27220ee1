package pair

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Each exchange has its own copy of the shard map. A standby whose copy lacks a shard could not deliver there.
func TestNoTakeoverWithAnIncompleteShardMap(t *testing.T) {
	long.Scenario(t)
	const later = "IH2501"
	w := newWorldOf(t, 1,
		localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", "IC2501", record.AccountStream}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{later}, Replicas: 1})
	whole := w.shards
	w.shards = &client.Map{Cluster: whole.Cluster, Shards: whole.Shards[:1:1]}
	at := slices.IndexFunc(w.set.Instruments, func(i order.Instrument) bool { return i.Symbol.String() == later })
	terms := w.set.Instruments[at]
	w.set.Instruments = slices.Delete(w.set.Instruments, at, at+1)
	corrected := make(chan struct{})
	w.follow = func(ctx context.Context, c *client.Client) {
		select {
		case <-corrected:
			c.Extend(whole)
		case <-ctx.Done():
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w.takeoverAfter = time.Second // so that a busy machine causes no takeover of its own
	w.start(ctx, &running)
	x := w.fund()
	active, _, other := w.connect(x)
	standby := 1 - active
	awaitStandby(t, other)

	x.Client().Extend(whole)
	if _, err := x.Router().ListInstrument(terms); err != nil {
		t.Fatal(err)
	}
	opened := x.Router().OpenAccount(3)
	if opened.Reason != risk.OK {
		t.Fatal(opened.Reason)
	}
	w.until("the standby hears that the account is durable", func() bool {
		r := w.nodes[active].driver.Request(pb.PairRole_PAIR_ROLE_ACTIVE)
		answer, err := w.nodes[standby].Heartbeat(ctx, r)
		return err == nil && r.DurableThrough >= opened.GlobalSeq && answer.Obstacle != ""
	})
	if w.nodes[active].driver.Prepared(ctx) == nil {
		t.Error("a handover would begin")
	}
	defer w.net.Impose(netfault.Fault{Blackhole: true}, netfault.Both(names[0], names[1])...)()
	tookOver := func() bool { return w.current[standby].Load() != nil }
	w.until("the standby says why it waits", func() bool {
		return tookOver() || strings.Contains(w.logs[standby].String(), "check that the shard map lists")
	})
	close(corrected)
	w.until("the standby takes over", tookOver)
	if a, _ := w.current[standby].Load().Router().Account(3); a.ID != 3 {
		t.Errorf("a durable account is lost:\n%s", w.logs[standby])
	}
}

// opening is a partner that is active, but never gets through its start. With away set, it has failed to reach the shards.
type opening struct {
	pb.UnimplementedPairServer
	asked chan struct{}
	away  *atomic.Bool
}

func (p opening) Heartbeat(context.Context, *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	signal(p.asked)
	if p.away.Load() {
		return &pb.HeartbeatResponse{Role: pb.PairRole_PAIR_ROLE_STARTING, Priority: 1 << 62}, nil
	}
	return &pb.HeartbeatResponse{Role: pb.PairRole_PAIR_ROLE_ACTIVE, Priority: 1 << 62}, nil
}

// The partner's start may fail because a restored shard lacks records that only this exchange's outbox has.
func TestTheOutboxStaysUntilThePartnerTrades(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	config := exchange.Config{Config: recorder.Config{Shards: w.direct, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 64 << 20}, Instruments: w.set}
	x, err := exchange.Open(t.Context(), config)
	if err == nil {
		_, err = x.Close()
	}
	l, err2 := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	partner, other := opening{asked: make(chan struct{}), away: new(atomic.Bool)}, grpc.NewServer()
	pb.RegisterPairServer(other, partner)
	go other.Serve(l)
	defer other.Stop()
	n, stands := newNode(t, l.Addr().String()), make(chan struct{}, 1)
	n.config.OnStandby = func(*exchange.Standby) { signal(stands) }
	s, err := server.New(server.Options{Pair: n})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx, config, s) })
	defer running.Wait()
	defer cancel()
	for _, away := range []bool{false, true} {
		partner.away.Store(away)
		for range 20 {
			<-partner.asked
		}
		if last, err := recorder.LastIncarnation(config.Config); last == 0 || len(stands) > 0 {
			t.Fatalf("the outbox is given up, though nobody has taken over: %v", err)
		}
	}
	successor := config
	successor.OutboxDir = filepath.Join(t.TempDir(), "outbox")
	if x, err = exchange.Open(t.Context(), successor); err == nil {
		_, err = x.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-stands:
	case <-time.After(time.Minute):
		t.Error("it waits for a partner that cannot reach the shards")
	}
}

// booting is a partner with an outbox that answers only once it is up.
type booting struct {
	pb.UnimplementedPairServer
	up *atomic.Bool
}

func (p booting) Heartbeat(context.Context, *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	if !p.up.Load() {
		return nil, errors.New("not up yet")
	}
	return &pb.HeartbeatResponse{Role: pb.PairRole_PAIR_ROLE_STARTING, Priority: 1 << 62}, nil
}

// After a power failure of the whole site, the former standby may boot first.
func TestAnExchangeWithoutAnOutboxGivesWay(t *testing.T) {
	w := newWorld(t, 1)
	config := exchange.Config{Config: recorder.Config{Shards: w.direct, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 64 << 20}, Instruments: w.set}
	x, err := exchange.Open(t.Context(), config)
	if err == nil {
		x.Router().OpenAccount(1)
		_, err = x.Close()
	}
	l, err2 := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	partner, other := booting{up: new(atomic.Bool)}, grpc.NewServer()
	pb.RegisterPairServer(other, partner)
	go other.Serve(l)
	defer other.Stop()
	n := newNode(t, l.Addr().String())
	n.base.Store(new(config))
	n.base.Load().OutboxDir = filepath.Join(t.TempDir(), "outbox")

	n.base.Load().Instruments.Currency = "USD" // fails after the fence
	if _, err := n.driver.Open(t.Context()); !errors.Is(err, recorder.ErrConfig) {
		t.Fatal(err)
	}
	if last, err := recorder.LastIncarnation(n.base.Load().Config); last != 0 || err != nil {
		t.Errorf("a failed start has the rank %d: %v", last, err)
	}

	n.base.Load().Instruments = w.set
	n.driver.TakeoverAfter = time.Minute // a slow answer is still an answer
	partner.up.Store(true)               // after this exchange has decided to start
	if x, err := n.driver.Open(t.Context()); !errors.Is(err, pairing.ErrSuperseded) {
		t.Errorf("%v, %v", x, err)
	}
}

// The partner's outbox may still fill the gap, so the start must not take itself for succeeded.
func TestAFirstStartThatFindsAGapDoesNotStandBy(t *testing.T) {
	long.Scenario(t)
	w := newWorldOf(t, 1, localcluster.Shard{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501"}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{record.AccountStream}, Replicas: 1})
	config := exchange.Config{Config: recorder.Config{Shards: w.direct, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, QuotaBytes: 64 << 20}, Instruments: w.set}
	x, err := exchange.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	x.Router().OpenAccount(1)
	if err := x.WaitDrained(t.Context()); err != nil {
		t.Fatal(err)
	}
	goBack := testcluster.Copy(t, w.cluster, "s2")
	x.Router().Deposit(1, 1_000_000_00, 0)
	symbol := record.MustSymbol("IF2501")
	order := x.Router().Submit(&core.NewOrder{Instrument: symbol, Account: 1, Side: record.Buy, Offset: record.Open, Price: 19607, Volume: 1})
	if closed, err := x.Close(); err != nil || !closed.Drained || order.Status != core.Resting {
		t.Fatal(order, err)
	}
	goBack()
	n := newNode(t, "127.0.0.1:1")
	n.base.Store(new(config))
	n.base.Load().OutboxDir = filepath.Join(t.TempDir(), "outbox")
	if _, err := n.driver.Open(t.Context()); !errors.Is(err, recorder.ErrDiverged) || errors.Is(err, pairing.ErrSuperseded) {
		t.Errorf("%v", err)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

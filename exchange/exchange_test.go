package exchange

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// A restarted exchange has the state it stopped with, and so has an independent replay of each replica.
func TestRestartRecoversTheState(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 3)
	config := testConfig(t, storage.Map())
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))

	x := open(t, config)
	if r := x.Recovery(); r.FromOutbox || !r.Drained || r.Listed != 3 || r.GlobalSeq != 6 || r.StateChecked {
		t.Errorf("first start: %+v", r)
	}
	fund(t, x)
	if taken := trade(x, rng, 5000); taken < 2000 {
		t.Fatalf("only %d requests were taken", taken)
	}
	if r := x.Router().Halt(symbols[2]); r.Reason != risk.OK {
		t.Fatal(r.Reason)
	}
	before := state(t, x)
	mustEqual(t, "the state at the end", before, closeDrained(t, x))
	mustRebuild(t, storage.Map(), before)

	x = open(t, config)
	if r := x.Recovery(); !r.StateChecked || r.Checkpoint != before.GlobalSeq || r.Records != 0 || r.Listed != 0 || r.FromOutbox {
		t.Errorf("second start: %+v", r)
	}
	mustEqual(t, "the recovered state", before, state(t, x))
	trade(x, rng, 1000)
	settle(t, x, 20250106)
	trade(x, rng, 1000)
	before = closeDrained(t, x)

	x = open(t, config)
	if r := x.Recovery(); r.Listed != 0 {
		t.Errorf("the limits of the settlement were taken for changed terms: %+v", r)
	}
	mustEqual(t, "the state after a settlement", before, state(t, x))
	mustRebuild(t, storage.Map(), before)
}

func settle(t *testing.T, x *Exchange, day uint32) {
	t.Helper()
	var prices []core.SettlementPrice
	for _, v := range x.Router().Instruments() {
		prices = append(prices, core.SettlementPrice{Instrument: v.Terms.Symbol, Price: max(v.Last, v.Terms.LowerLimit)})
	}
	if res := x.Router().Settle(day, prices); res.Reason != risk.OK {
		t.Fatalf("settle: %s %s", res.Reason, res.Detail)
	}
}

// Trading continues across restarts while every storage node is down. When the nodes come up, they get all records.
func TestOrdersFlowWithoutStorage(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	storage.Kill()
	config := testConfig(t, storage.Map())
	rng := rand.New(rand.NewPCG(1, 2))

	x := open(t, storageless(config))
	if r := x.Recovery(); !r.FromOutbox || r.Drained {
		t.Errorf("%+v", r)
	}
	fund(t, x)
	taken := trade(x, rng, 3000)
	closed, err := x.Close()
	if err != nil || closed.Drained || taken < 1000 {
		t.Fatalf("%d requests taken, drained %t, %v", taken, closed.Drained, err)
	}

	x = open(t, storageless(config))
	if r := x.Recovery(); !r.FromOutbox || !r.StateChecked || r.GlobalSeq != closed.State.GlobalSeq {
		t.Errorf("%+v", r)
	}
	mustEqual(t, "the state replayed from the outbox", closed.State, state(t, x))
	trade(x, rng, 1000)
	for _, m := range storage.Members() {
		if err := storage.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := x.WaitDrained(ctx); err != nil {
		t.Fatalf("%v; %+v", err, x.Stats().Subscriber)
	}
	mustRebuild(t, storage.Map(), state(t, x))
}

// A start with a full outbox needs no shards: the records after the checkpoint stay, although they were delivered.
func TestRestartWithAFullOutboxAndAShardDown(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.SegmentRecords, config.HeadroomRecords, config.CheckpointEvery = 1024, 64, time.Hour
	config.QuotaBytes = 16 * (1024*136 + 4096)
	x, rng := open(t, config), rand.New(rand.NewPCG(3, 4))
	fund(t, x)
	if _, err := x.Close(); err != nil { // it leaves a checkpoint
		t.Fatal(err)
	}
	x = open(t, config)
	for x.Published() < 2500 {
		trade(x, rng, 10)
	}
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	up := down(t, storage, "s1")
	for ctx := bounded(t); x.Stats().Outbox.RefusedQuota == 0; trade(x, rng, 10) {
		if ctx.Err() != nil {
			t.Fatalf("the quota is never reached: %+v", x.Stats().Outbox)
		}
	}
	x.config.CloseWait = time.Millisecond
	closed, err := x.Close()
	if err != nil {
		t.Fatal(err)
	}
	config.OfflineAfter = 50 * time.Millisecond
	x = open(t, config)
	mustEqual(t, "the state", closed.State, state(t, x))
	up()
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	mustRebuild(t, storage.Map(), state(t, x))
}

// When the quota is used up, orders are refused before matching and leave no trace. Cancels still get
// through, and accepted orders are kept.
func TestQuotaReached(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	storage.Kill()
	config := testConfig(t, storage.Map())
	config.SegmentRecords, config.HeadroomRecords = 1024, 64
	config.QuotaBytes = 4 * (1024*136 + 4096)
	x := open(t, storageless(config))
	fund(t, x)
	rng := rand.New(rand.NewPCG(3, 4))
	var live []core.CancelOrder
	small := core.NewOrder{Instrument: symbols[0], Account: 1, Side: record.Buy, Offset: record.Open, Price: lowest(x, symbols[0]), Volume: 1}
	for n := 0; ; n++ {
		if n > 100_000 {
			t.Fatalf("the quota is never reached: %+v", x.Stats().Outbox)
		}
		if x.Router().Submit(&small).Reason != risk.BacklogFull {
			request(x.Router(), rng, &live)
		} else if x.Stats().Outbox.RefusedQuota > 0 {
			break
		} else { // the preallocator is late; further cancels would use up the headroom
			time.Sleep(time.Millisecond)
		}
	}
	before := state(t, x)
	for i := range 500 {
		n := core.NewOrder{
			Instrument: symbols[0], Account: uint64(1 + i%accounts), Side: record.Side(1 + i%2), Offset: record.Open,
			Price: lowest(x, symbols[0]) + int64(i), Volume: 1,
		}
		if res := x.Router().Submit(&n); res.Reason == risk.OK {
			t.Fatalf("order %d was taken: %+v", i, res)
		}
	}
	mustEqual(t, "the state after the refused orders", before, state(t, x))
	if x.Router().Refused(risk.BacklogFull) < 100 {
		t.Errorf("%d refused as backlog-full", x.Router().Refused(risk.BacklogFull))
	}
	if len(live) == 0 {
		t.Fatal("no order to cancel")
	}
	canceled := false
	for i := range live {
		canceled = canceled || x.Router().Cancel(&live[i]).Reason == risk.OK
	}
	if !canceled {
		t.Error("no cancel got through the headroom")
	}
	for _, m := range storage.Members() {
		if err := storage.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := x.WaitDrained(ctx); err != nil {
		t.Fatalf("%v; %+v", err, x.Stats().Subscriber)
	}
	mustRebuild(t, storage.Map(), state(t, x))
	for x.Router().Deposit(1, 1, 0).Reason != risk.OK || trade(x, rng, 100) == 0 {
		select { // the outbox recycles its files in the background
		case <-ctx.Done():
			t.Fatalf("nothing is taken after the outbox was drained: %+v", x.Stats().Outbox)
		case <-time.After(time.Millisecond):
		}
	}
}

// A full outbox keeps carried-over orders from returning to the book after a settlement. They return as
// soon as there is room, without any new request.
func TestOrdersComeBackByThemselves(t *testing.T) {
	config := storageless(testConfig(t, noStorage()))
	config.SegmentRecords, config.HeadroomRecords = 1024, 64
	small := int64(4 * (1024*136 + 4096))
	config.QuotaBytes = small
	x := open(t, config)
	fund(t, x)
	n := core.NewOrder{Instrument: symbols[0], Side: record.Buy, Offset: record.Open, Price: lowest(x, symbols[0]), Volume: 1, TimeInForce: record.GTC}
	orders := 0
	for ; ; orders++ {
		n.Account = uint64(1 + orders%accounts)
		if res := x.Router().Submit(&n); res.Reason == risk.BookFull {
			break
		} else if res.Reason != risk.OK {
			t.Fatalf("order %d: %s", orders, res.Reason)
		}
	}
	for n.TimeInForce = record.IOC; x.Router().Submit(&n).Reason == risk.OK; { // these fill the rest of the outbox
	}
	var prices []core.SettlementPrice
	for _, v := range x.Router().Instruments() {
		prices = append(prices, core.SettlementPrice{Instrument: v.Terms.Symbol, Price: v.Terms.LowerLimit})
	}
	if res := x.Router().Settle(20250106, prices); res.Reason != risk.BacklogFull || res.OrdersCanceled != 0 {
		t.Fatalf("%+v", res)
	}
	if v, _ := x.Router().Instrument(symbols[0]); v.Waiting == 0 || v.Orders+v.Waiting != orders {
		t.Fatalf("%d orders in the book and %d beside it, of %d", v.Orders, v.Waiting, orders)
	}
	if _, err := x.Close(); err != nil {
		t.Fatal(err)
	}

	config.QuotaBytes = 2 * small
	config.Lease = new(lease.Lease)
	x = open(t, config)
	if v, _ := x.Router().Instrument(symbols[0]); v.Waiting == 0 {
		t.Fatal("they came back before requests are taken")
	}
	config.Lease.Extend(time.Now().Add(time.Hour))
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		v, _ := x.Router().Instrument(symbols[0])
		if v.Orders == orders && v.Waiting == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d orders in the book and %d beside it, of %d", v.Orders, v.Waiting, orders)
		}
	}
}

func lowest(x *Exchange, sym record.Symbol) int64 {
	v, _ := x.Router().Instrument(sym)
	return v.Terms.LowerLimit
}

// Records that are not delivered within OfflineAfter are replayed from the outbox, the rest from the shards.
func TestStartBeforeEverythingIsDelivered(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.SegmentRecords = 1024
	config.CheckpointEvery = -1 // with a checkpoint, the outbox alone would be enough
	rng := rand.New(rand.NewPCG(5, 6))
	x := open(t, config)
	fund(t, x)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for x.Stats().Outbox.Recycled == 0 { // until the outbox alone is not enough
		trade(x, rng, 500)
		if err := x.WaitDrained(ctx); err != nil {
			t.Fatal(err)
		}
	}
	storage.Kill()
	trade(x, rng, 500)
	x.config.CloseWait = time.Millisecond
	closed, err := x.Close()
	if err != nil || closed.Drained {
		t.Fatalf("drained %t, %v", closed.Drained, err)
	}
	for _, m := range storage.Members() {
		if err := storage.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	config.OfflineAfter = 1
	x = open(t, config)
	if r := x.Recovery(); r.FromOutbox || r.Drained || !r.StateChecked {
		t.Errorf("%+v", r)
	}
	mustEqual(t, "the state", closed.State, state(t, x))
	if err := x.WaitDrained(ctx); err != nil {
		t.Fatal(err)
	}
	mustRebuild(t, storage.Map(), closed.State)
}

// With the policy Drop, trading continues when the quota is used up. Dropped records are counted and noted, at once and
// at shutdown. Further starts fail until the exchange is reset.
func TestDropPolicy(t *testing.T) {
	config := storageless(testConfig(t, noStorage()))
	config.Policy = gateway.Drop
	config.SegmentRecords, config.QuotaBytes = 1024, 4*(1024*136+4096)
	x := open(t, config)
	fund(t, x)
	rng := rand.New(rand.NewPCG(7, 8))
	for n := 0; x.Stats().Subscriber.Lost == 0; n++ {
		if n > 1000 {
			t.Fatal("nothing is ever dropped")
		}
		trade(x, rng, 100)
	}
	if n := x.Router().Refused(risk.BacklogFull); n != 0 {
		t.Errorf("%d requests were refused as backlog-full", n)
	}
	noted := func() *statefile.State {
		t.Helper()
		known, err := statefile.Load(config.OutboxDir, "test")
		if err != nil {
			t.Fatal(err)
		}
		return known
	}
	if !wait.Holds(20*time.Second, func() bool { return noted().Dropped != 0 }) {
		t.Fatal("the drops are not noted while the exchange runs")
	}
	trade(x, rng, 100)
	lost := x.Stats().Subscriber.Lost
	if _, err := x.Close(); err != nil {
		t.Fatal(err)
	}
	if known := noted(); known.GlobalSeq != 0 || known.Hash != "" || known.Dropped != lost {
		t.Errorf("noted: %+v, want %d dropped", known, lost)
	}
	config.Policy = gateway.Reject
	_, err := Open(t.Context(), config)
	for _, word := range []string{fmt.Sprint(lost), config.OutboxDir, "empty outbox", "empty cluster"} {
		if !errors.Is(err, recorder.ErrDropped) || !strings.Contains(err.Error(), word) {
			t.Errorf("restart: %v, want ErrDropped with %q", err, word)
		}
	}
	if err := errors.Join(os.RemoveAll(config.OutboxDir), os.Remove(statefile.Path(config.OutboxDir))); err != nil {
		t.Fatal(err)
	}
	open(t, config)
}

func TestClosedExchange(t *testing.T) {
	x := open(t, storageless(testConfig(t, noStorage())))
	first, err := x.Close()
	if err != nil {
		t.Fatal(err)
	}
	second, err := x.Close()
	if err != nil || first.State.Hash() != second.State.Hash() {
		t.Errorf("the second Close: %v", err)
	}
	if _, err := x.State(); !errors.Is(err, ErrClosed) {
		t.Errorf("state: %v", err)
	}
	if r := x.Router().OpenAccount(1); r.Reason != risk.Unavailable {
		t.Errorf("request: %s", r.Reason)
	}
	if err := x.WaitDurable(t.Context(), 1); !errors.Is(err, subscriber.ErrStopped) {
		t.Errorf("wait: %v", err)
	}
	if s := x.Stats(); s.Outbox.Published != 6 || s.Subscriber.LagRecords != 6 {
		t.Errorf("stats: %+v", s)
	}
}

// A start that takes a while says what it waits for.
func TestProgress(t *testing.T) {
	config := storageless(testConfig(t, noStorage()))
	ctx, interrupt := context.WithCancel(bounded(t))
	defer interrupt()
	var mu sync.Mutex
	reported := map[recorder.Phase]int{}
	config.Progress = func(p recorder.Progress) {
		mu.Lock()
		defer mu.Unlock()
		reported[p.Phase]++
		if reported[recorder.PhaseShards] == 2 {
			interrupt()
		}
	}
	patient := config
	patient.OfflineAfter = time.Hour // it waits until it has reported twice
	if _, err := Open(ctx, patient); err == nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatalf("the start ended with %v; reported: %v", err, reported)
	}
	if _, err := open(t, config).Close(); err != nil {
		t.Fatal(err)
	}
	if reported[recorder.PhaseShards] < 2 || reported[recorder.PhaseDrain] < 1 {
		t.Errorf("reported: %v", reported)
	}
}

// An outbox whose directory is moved while the exchange runs is delivered all the same.
func TestOutboxIsMovedWhileTheExchangeRuns(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	x := open(t, config)
	fund(t, x)
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(config.OutboxDir, config.OutboxDir+"-moved"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(200 * time.Millisecond) // longer than a subscriber takes to notice
	if err := resting(bounded(t), x, symbols[0]); err != nil {
		t.Fatal(err)
	}
	closeDrained(t, x)
	if s := x.Stats().Subscriber; s.Persisted == 0 || s.State != subscriber.StateStopped {
		t.Errorf("after the end the statistics are %+v", s)
	}
}

// StorageWait limits waits for the shards. It does not limit a replay that reads only the outbox.
func TestReplayOfTheOutboxMayOutlastStorageWait(t *testing.T) {
	config := storageless(testConfig(t, noStorage()))
	x := open(t, config)
	fund(t, x)
	for rng := rand.New(rand.NewPCG(7, 8)); x.Stats().Outbox.Published < 10_000; {
		trade(x, rng, 500)
	}
	closed, err := x.Close()
	if err != nil {
		t.Fatal(err)
	}
	config.StorageWait = time.Nanosecond
	x = open(t, config)
	if r := x.Recovery(); !r.FromOutbox || r.Records < 10_000 {
		t.Errorf("%+v", r)
	}
	mustEqual(t, "the state", closed.State, state(t, x))
}

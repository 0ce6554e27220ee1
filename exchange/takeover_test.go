package exchange

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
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

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// durable submits an order and waits until it is durable.
func durable(ctx context.Context, x *Exchange, sym record.Symbol, rng *rand.Rand) error {
	view, _ := x.Router().Instrument(sym)
	res := x.Router().Submit(&core.NewOrder{
		Instrument: sym, Account: 1 + rng.Uint64N(accounts), Side: record.Side(1 + rng.IntN(2)), Offset: record.Open,
		Price: (view.Terms.UpperLimit + view.Terms.LowerLimit) / 2, Volume: 1,
	})
	if res.Reason != risk.OK {
		return &risk.Error{Reason: res.Reason}
	}
	return x.WaitDurable(ctx, res.GlobalSeq)
}

func bounded(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// A second exchange with its own outbox takes over every stream before its first order, including the idle streams.
func TestLaterExchangeFencesTheEarlier(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	first := open(t, testConfig(t, storage.Map()))
	fund(t, first)
	trade(first, rand.New(rand.NewPCG(1, 1)), 200)
	if err := first.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	config := testConfig(t, storage.Map())
	second := open(t, config)
	if !second.Recovery().Fenced {
		t.Errorf("%+v", second.Recovery())
	}
	mustEqual(t, "the state taken over", state(t, first), state(t, second))
	rng := rand.New(rand.NewPCG(2, 2))
	for i, sym := range symbols {
		if err := durable(bounded(t), second, sym, rng); err != nil {
			t.Errorf("the later one, %s: %v", sym, err)
		}
		if err := durable(bounded(t), first, symbols[(i+1)%3], rng); err == nil {
			t.Errorf("the earlier one has an order on %s that is durable", symbols[(i+1)%3])
		}
	}
	select {
	case <-first.Failed():
	case <-bounded(t).Done():
		t.Fatal("the earlier one goes on")
	}
	if err := first.Err(); !errors.Is(err, subscriber.ErrFenced) {
		t.Errorf("the earlier one ended with %v", err)
	}
	last := closeDrained(t, second)
	mustRebuild(t, storage.Map(), last)
	mustEqual(t, "the state after another start", last, state(t, open(t, config)))
}

// However exchanges start, only one writes at a time, and durable records survive.
func TestExchangesThatStartAtOnce(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	closeDrained(t, x)
	const rivals = 4
	var mu sync.Mutex
	orders := map[uint64]int{}
	var running sync.WaitGroup
	for n := range uint64(rivals) {
		config := testConfig(t, storage.Map())
		running.Go(func() {
			rng := rand.New(rand.NewPCG(n, 9))
			x, err := Open(t.Context(), config)
			if err != nil {
				return // fenced, or the shards changed during its comparison
			}
			defer x.Close()
			for i := range 30 {
				id := x.Router().Totals().Orders + 1 // afterwards it may be fenced, and have no totals
				if durable(t.Context(), x, symbols[(uint64(i)+n)%3], rng) != nil {
					return
				}
				mu.Lock()
				orders[id]++
				mu.Unlock()
			}
		})
	}
	running.Wait()
	for id, times := range orders {
		if times > 1 {
			t.Errorf("order %d is durable %d times", id, times)
		}
	}
	last := open(t, testConfig(t, storage.Map()))
	if err := durable(bounded(t), last, symbols[0], rand.New(rand.NewPCG(1, 9))); err != nil {
		t.Fatal(err)
	}
	mustRebuild(t, storage.Map(), closeDrained(t, last))
}

// down kills a shard's nodes; the returned function starts them.
func down(t *testing.T, storage *localcluster.Cluster, shard string) (up func()) {
	t.Helper()
	for _, m := range storage.Of(shard) {
		if err := storage.KillNode(m.ID); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		t.Helper()
		for _, m := range storage.Of(shard) {
			if err := storage.StartNode(t.Context(), m.ID); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// delivered waits until a shard has what the outbox holds for it.
func delivered(t *testing.T, x *Exchange, shard int) {
	t.Helper()
	ctx := bounded(t)
	published := x.Stats().Outbox.Published
	for x.Stats().Senders[shard].Cursor < published {
		if ctx.Err() != nil {
			t.Fatalf("%+v", x.Stats().Senders[shard])
		}
		time.Sleep(time.Millisecond)
	}
}

// rebuildFails makes sure that the streams have a gap.
func rebuildFails(t *testing.T, m *client.Map) {
	t.Helper()
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := Rebuild(t.Context(), c, RebuildOptions{}); err == nil {
		t.Error("streams that end unevenly were rebuilt from")
	}
}

// An outbox is lost when one shard has its records, and the journal's has lost them. Earlier records are kept, the rest are
// voided with AcceptLoss, and trading continues, even if it happens again.
func TestLostOutboxInFrontOfUnevenShards(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = -1
	x := open(t, config)
	fund(t, x)
	for round := range uint64(3) {
		rng := rand.New(rand.NewPCG(round, 4))
		trade(x, rng, 100)
		if err := x.WaitDrained(bounded(t)); err != nil {
			t.Fatal(err)
		}
		kept := x.Stats().Outbox.Published
		goBack := testcluster.Copy(t, storage, "s1")
		trade(x, rng, 200)
		closeDrained(t, x)
		if err := errors.Join(os.RemoveAll(config.OutboxDir), os.Remove(statefile.Path(config.OutboxDir))); err != nil {
			t.Fatal(err)
		}
		goBack()
		rebuildFails(t, storage.Map())
		config.AcceptLoss = false
		mustRefuse(t, config, recorder.ErrDiverged, "--accept-loss")
		config.AcceptLoss = true
		x = open(t, config)
		if cut := x.Recovery().Cut; cut == nil || cut.From < kept || cut.To <= cut.From || len(cut.Records) == 0 {
			t.Fatalf("round %d: durable up to %d, cut %+v", round, kept, cut)
		}
		config.AcceptLoss = false
	}
	trade(x, rand.New(rand.NewPCG(9, 4)), 100)
	last := closeDrained(t, x)
	x = open(t, config)
	mustEqual(t, "the state after another start", last, state(t, x))
	if x.Recovery().Cut != nil {
		t.Error("cut once more")
	}
}

// After a machine crash the outbox has lost its tail. One shard has records from that tail. The other lacks records that the
// outbox still holds, and gets them first.
func TestOutboxBehindOneShardAndAheadOfTheOther(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.QuotaBytes = 6 << 20 // few enough files that no more are being made while they are copied
	x := open(t, config)
	fund(t, x)
	rng := rand.New(rand.NewPCG(3, 4))
	trade(x, rng, 100)
	drained(t, x)
	goBack := testcluster.Copy(t, storage, "s1")
	trade(x, rng, 100)
	drained(t, x)
	held := x.Stats().Outbox.Published
	behind := filepath.Join(t.TempDir(), "behind")
	if err := copyFiles(behind, config.OutboxDir); err != nil {
		t.Fatal(err)
	}
	trade(x, rng, 100)
	closeDrained(t, x)
	goBack()
	known := needsShards(behind)
	if err := known.Store(); err != nil {
		t.Fatal(err)
	}
	config.OutboxDir, config.AcceptLoss = behind, true
	if err := storage.AwaitLeaders(t.Context()); err != nil {
		t.Fatal(err)
	}
	x = openSlowly(t, config, 40) // StorageWait does not limit a delivery that advances
	if cut := x.Recovery().Cut; cut == nil || cut.From < held {
		t.Fatalf("the outbox held records up to %d, cut %+v", held, cut)
	}
	trade(x, rng, 100)
	last := closeDrained(t, x)
	config.AcceptLoss = false
	mustEqual(t, "the state after another start", last, state(t, open(t, config)))
}

// mustHearRefusal expects a start to fail with ErrShards and all the words. A short StorageWait may end before the shards
// have given their reason, so it tries again.
func mustHearRefusal(t *testing.T, config Config, words ...string) {
	t.Helper()
	for ctx := bounded(t); ; {
		x, err := Open(t.Context(), config)
		if err == nil {
			x.Close()
			t.Fatal("the exchange started")
		}
		if !errors.Is(err, recorder.ErrShards) {
			t.Fatalf("got %v, want %v", err, recorder.ErrShards)
		}
		if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(err.Error(), word) }) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%q does not mention all of %q", err, words)
		}
	}
}

// Shards that serve reads but accept no writes, as with full disks, do not keep an exchange with a complete outbox from starting.
// An exchange without one must wait for them.
func TestStartInFrontOfFullDisks(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1, "--disk-reserve-bytes", "1000000000000000")
	config := testConfig(t, storage.Map())
	config.Init, config.OfflineAfter, config.CloseWait = true, 300*time.Millisecond, time.Millisecond
	x := open(t, config)
	if r := x.Recovery(); r.Fenced || !r.FromOutbox {
		t.Errorf("%+v", r)
	}
	fund(t, x)
	if n := trade(x, rand.New(rand.NewPCG(1, 1)), 50); n == 0 {
		t.Error("no order was taken")
	}
	closed, err := x.Close()
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, "the state after another start", closed.State, state(t, open(t, config)))
	config.OutboxDir, config.Init, config.StorageWait = filepath.Join(t.TempDir(), "lost"), false, time.Second
	mustHearRefusal(t, config, "fence", "below the reserve")
}

// A start waits for a shard that has not been assigned all its instruments yet, such as one that is still forming.
func TestShardLearnsItsInstrumentsDuringAStart(t *testing.T) {
	shards := testShards(1)
	whole := shards[1].Instruments
	shards[1].Instruments = whole[:1]
	storage := startShards(t, shards)
	m := storage.Map()
	m.Shards[1].Instruments = whole
	config := testConfig(t, m)
	config.StorageWait = 300 * time.Millisecond
	mustHearRefusal(t, config, "fence", whole[1], "not on this shard's list")
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var assigning sync.WaitGroup
	config = testConfig(t, m)
	asked := false
	config.Progress = func(p recorder.Progress) { // acts on the first report, in the middle of the start
		if !asked {
			asked = true
			assigning.Go(func() {
				if _, err := c.AssignInstruments(bounded(t), "s2", whole); err != nil {
					t.Error(err)
				}
			})
		}
	}
	x := open(t, config)
	assigning.Wait()
	if !x.Recovery().Fenced {
		t.Errorf("%+v", x.Recovery())
	}
	fund(t, x)
	mustRebuild(t, m, closeDrained(t, x))
}

// Delivery uses the members that Follow sets on the client. Here the members in the initial map are not running.
func TestFollowGivesTheMembers(t *testing.T) {
	storage := startStorage(t, 1)
	there := storage.Map()
	m := storage.Map()
	for i := range m.Shards {
		m.Shards[i].Members = []client.Member{{ID: m.Shards[i].Name + "-gone", Address: fmt.Sprintf("127.0.0.1:%d", i+1)}}
	}
	config := testConfig(t, m)
	ended := make(chan struct{})
	config.Follow = func(ctx context.Context, c *client.Client) {
		defer close(ended)
		for _, s := range there.Shards {
			if err := c.SetMembers(s.Name, s.Members); err != nil {
				t.Error(err)
			}
		}
		<-ctx.Done()
	}
	x := open(t, config)
	fund(t, x)
	mustRebuild(t, there, closeDrained(t, x))
	select {
	case <-ended:
	default:
		t.Error("Close returns before Follow does")
	}
}

// Two exchanges start without the shards. When the shards come up, one delivers, and the other stops without writing
// anything.
func TestTwoStartsWithoutStorage(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	ups := []func(){down(t, storage, "s1"), down(t, storage, "s2")}
	var rivals [2]*Exchange
	var configs [2]Config
	for i := range rivals {
		configs[i] = storageless(testConfig(t, storage.Map()))
		configs[i].StorageWait = 10 * time.Second
		rivals[i] = open(t, configs[i])
		fund(t, rivals[i])
		trade(rivals[i], rand.New(rand.NewPCG(uint64(i), 5)), 300)
	}
	states := [2]core.State{state(t, rivals[0]), state(t, rivals[1])}
	for _, up := range ups {
		up()
	}
	select {
	case <-rivals[0].Failed():
	case <-rivals[1].Failed():
	case <-bounded(t).Done():
		t.Fatal("both go on")
	}
	// Each may have stopped the other. Find out whose outbox can continue.
	for i, x := range rivals {
		x.Close()
		configs[i].Init, configs[i].OfflineAfter, configs[i].CloseWait = false, 10*time.Second, 10*time.Second
	}
	winner := 0
	x, err := Open(t.Context(), configs[0])
	if err != nil {
		winner = 1
		x = open(t, configs[1])
	}
	mustEqual(t, "the winner's state", states[winner], state(t, x))
	mustRebuild(t, storage.Map(), closeDrained(t, x))
	mustRefuse(t, configs[1-winner], recorder.ErrDiverged)
}

// An exchange that started without the shards, from a foreign outbox, stops when they come up. It does not fence the
// rightful exchange.
func TestStaleExchangeDoesNotFence(t *testing.T) {
	long.Scenario(t)
	for _, longer := range []bool{false, true} {
		t.Run(fmt.Sprintf("longer %t", longer), func(t *testing.T) {
			storage := startStorage(t, 1)
			right := open(t, testConfig(t, storage.Map()))
			fund(t, right)
			rng := rand.New(rand.NewPCG(1, 6))
			trade(right, rng, 500)
			if err := right.WaitDrained(bounded(t)); err != nil {
				t.Fatal(err)
			}
			ups := []func(){down(t, storage, "s1"), down(t, storage, "s2")}
			stale := open(t, storageless(testConfig(t, storage.Map())))
			fund(t, stale)
			n := 10
			if longer {
				n = 2000
			}
			trade(stale, rand.New(rand.NewPCG(2, 6)), n)
			if got := stale.Stats().Outbox.Published > right.Stats().Outbox.Published; got != longer {
				t.Fatalf("the stale outbox is longer: %t", got)
			}
			for _, up := range ups {
				up()
			}
			select {
			case <-stale.Failed():
			case <-bounded(t).Done():
				t.Fatal("the stale one goes on")
			}
			if err := stale.Err(); !errors.Is(err, recorder.ErrDiverged) || !strings.Contains(err.Error(), "move the outbox away") {
				t.Errorf("the stale one ended with %v", err)
			}
			for _, sym := range symbols {
				if err := durable(bounded(t), right, sym, rng); err != nil {
					t.Errorf("%s: %v", sym, err)
				}
			}
			mustRebuild(t, storage.Map(), closeDrained(t, right))
		})
	}
}

// resting submits an order that rests, and waits until it is durable.
func resting(ctx context.Context, x *Exchange, sym record.Symbol) error {
	view, _ := x.Router().Instrument(sym)
	res := x.Router().Submit(&core.NewOrder{
		Instrument: sym, Account: 1, Side: record.Buy, Offset: record.Open, Price: view.Terms.LowerLimit, Volume: 1,
	})
	if res.Reason != risk.OK {
		return &risk.Error{Reason: res.Reason}
	}
	return x.WaitDurable(ctx, res.GlobalSeq)
}

// A machine goes down with undelivered records, another exchange continues from the shards, and the first comes back.
// Its records must not be stored beside those that reused their numbers, in any stream. The stored records stay, and
// their writer continues.
func TestMachineThatComesBackLate(t *testing.T) {
	long.Scenario(t)
	for _, c := range []struct {
		name    string
		running bool // the other exchange still runs when the first comes back
	}{{"running", true}, {"ended", false}} {
		t.Run(c.name, func(t *testing.T) {
			storage := startStorage(t, 1)
			config := testConfig(t, storage.Map())
			config.CheckpointEvery = -1
			first := open(t, config)
			fund(t, first)
			if err := first.WaitDrained(bounded(t)); err != nil {
				t.Fatal(err)
			}
			up := down(t, storage, "s1") // it has the journal
			quick, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			if err := resting(quick, first, symbols[1]); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("durable without the journal: %v", err)
			}
			first.config.CloseWait = time.Millisecond
			first.Close()
			up()
			if err := storage.AwaitLeaders(t.Context()); err != nil {
				t.Fatal(err)
			}
			next := testConfig(t, storage.Map())
			second := open(t, next)
			for range 10 {
				if err := resting(bounded(t), second, symbols[2]); err != nil {
					t.Fatal(err)
				}
			}
			var want core.State
			if !c.running {
				want = closeDrained(t, second)
			}
			known := needsShards(config.OutboxDir)
			if err := known.Store(); err != nil {
				t.Fatal(err)
			}
			mustRefuse(t, config, recorder.ErrDiverged, "another exchange", "move")
			if c.running {
				if err := resting(bounded(t), second, symbols[1]); err != nil {
					t.Errorf("the other one was stopped: %v", err)
				}
				want = closeDrained(t, second)
			}
			last := open(t, next)
			mustEqual(t, "the other one's state", want, state(t, last))
		})
	}
}

// Another exchange writes between a start's survey and its fence. The start notices, and accepts nothing.
func TestAnotherWritesWhileAStartFences(t *testing.T) {
	long.Scenario(t)
	for _, method := range []string{storagepb.Query_Instruments_FullMethodName, storagepb.Journal_Open_FullMethodName} {
		for calls := 1; calls <= 2; calls++ {
			t.Run(fmt.Sprintf("%s %d", filepath.Base(method), calls), func(t *testing.T) {
				storage := startStorage(t, 1)
				config := testConfig(t, storage.Map())
				config.CheckpointEvery = -1
				x := open(t, config)
				fund(t, x)
				closeDrained(t, x)
				other := open(t, testConfig(t, storage.Map()))
				var seen atomic.Int64
				var written atomic.Bool
				config.Client.Dial = []grpc.DialOption{
					grpc.WithTransportCredentials(insecure.NewCredentials()),
					grpc.WithUnaryInterceptor(func(ctx context.Context, called string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
						if called == method && seen.Add(1) == int64(calls) {
							for range 3 {
								if err := resting(ctx, other, symbols[1]); err != nil {
									return invoke(ctx, called, req, reply, cc, opts...) // fenced already
								}
							}
							written.Store(true)
						}
						return invoke(ctx, called, req, reply, cc, opts...)
					}),
				}
				started, err := Open(t.Context(), config)
				if err != nil {
					if !errors.Is(err, recorder.ErrDiverged) {
						t.Fatal(err)
					}
					return
				}
				defer started.Close()
				if written.Load() {
					t.Fatalf("it starts although another one has written: %+v", started.Recovery())
				}
				if err := resting(bounded(t), started, symbols[1]); err != nil {
					t.Fatal(err)
				}
			})
		}
	}
}

// Another exchange writes while a late start fences it, to a shard for which the late start has no records. Nothing is
// delivered.
func TestAnotherWritesWhileALateStartFences(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = -1
	x := open(t, config)
	fund(t, x)
	closeDrained(t, x)
	other := open(t, testConfig(t, storage.Map()))
	var reached atomic.Bool
	var write sync.Once
	config.Client.Dial = []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUnaryInterceptor(func(ctx context.Context, called string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if !reached.Load() {
				return status.Error(codes.Unavailable, "not reached yet")
			}
			if called == storagepb.Journal_Open_FullMethodName {
				write.Do(func() {
					if err := resting(ctx, other, symbols[1]); err != nil {
						t.Error(err)
					}
				})
			}
			return invoke(ctx, called, req, reply, cc, opts...)
		}),
	}
	config.OfflineAfter, config.CloseWait = 50*time.Millisecond, time.Millisecond
	late := open(t, config)
	waiting := make(chan error, 1)
	go func() { waiting <- resting(context.Background(), late, symbols[0]) }()
	for late.Stats().Subscriber.LagRecords == 0 {
		time.Sleep(time.Millisecond)
	}
	reached.Store(true)
	select {
	case <-late.Failed():
	case <-bounded(t).Done():
		t.Fatalf("it goes on: %+v", late.Stats().Subscriber)
	}
	if err := late.Err(); !errors.Is(err, recorder.ErrDiverged) {
		t.Errorf("it stopped with %v", err)
	}
	select {
	case err := <-waiting:
		if !errors.Is(err, recorder.ErrDiverged) {
			t.Errorf("the order's answer is %v", err)
		}
	case <-time.After(5 * time.Second):
		t.Error("who waits for durability hears nothing")
	}
	late.Close()
	mustRebuild(t, storage.Map(), state(t, other))
}

// Once outbox and shards have been compared, the note of the machine crash is cleared, on disk too.
func TestComparisonIsNoted(t *testing.T) {
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = -1
	known := needsShards(config.OutboxDir)
	if err := known.Store(); err != nil {
		t.Fatal(err)
	}
	open(t, config)
	if noted, err := statefile.Load(config.OutboxDir, "test"); err != nil || noted.NeedsShards {
		t.Errorf("%+v, %v", noted, err)
	}
}

// The members may have changed since the exchange last ran.
func TestRetireFollowsTheShardMap(t *testing.T) {
	storage := startStorage(t, 1)
	config := storageless(testConfig(t, noStorage()))
	traded(t, config, 1)
	config.Follow = func(_ context.Context, c *client.Client) {
		for _, s := range storage.Map().Shards {
			if err := c.SetMembers(s.Name, s.Members); err != nil {
				t.Error(err)
			}
		}
	}
	if lost, err := recorder.Retire(bounded(t), config.Config); err != nil || lost.Records == 0 {
		t.Errorf("%+v, %v", lost, err)
	}
}

// An exchange that fences only after its start must wait for the other one's lease, like any other.
func TestALateFenceYields(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	traded(t, config, 1)
	up, yields, expired := down(t, storage, "s1"), make(chan struct{}), make(chan struct{})
	config.OfflineAfter, config.Yield = 50*time.Millisecond, func(context.Context, time.Time) error {
		close(yields)
		<-expired
		return nil
	}
	x := open(t, config)
	defer close(expired)
	up()
	select {
	case <-yields:
	case <-bounded(t).Done():
		t.Fatal("it does not wait")
	}
	if err := x.Writes(bounded(t)); !errors.Is(err, recorder.ErrShards) {
		t.Errorf("it could get a lease meanwhile: %v", err)
	}
}

package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

func follow(t *testing.T, c Config) *Standby {
	t.Helper()
	s, err := Follow(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// caughtUp waits until the standby has applied a record.
func caughtUp(t *testing.T, s *Standby, globalSeq uint64) core.State {
	t.Helper()
	if !wait.Holds(20*time.Second, func() bool { return s.Stats().Outbox.Published >= globalSeq }) {
		t.Fatalf("the standby is at %+v, not at %d", s.Stats(), globalSeq)
	}
	got, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// A standby has the active exchange's state, and accepts no requests. When it takes over, no durable record is lost,
// and the old exchange stops.
func TestStandbyTakesOver(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	passive.CheckpointEvery = 10 * time.Millisecond
	rng := rand.New(rand.NewPCG(4, 1))
	x := open(t, active)
	fund(t, x)
	trade(x, rng, 1000)
	s := follow(t, passive)
	for range 5 {
		trade(x, rng, 500)
		if err := x.WaitDrained(bounded(t)); err != nil {
			t.Fatal(err)
		}
		want := state(t, x)
		mustEqual(t, "the standby", want, caughtUp(t, s, want.GlobalSeq))
	}
	if r := s.Router().OpenAccount(77); r.Reason == risk.OK {
		t.Error("the standby opened an account")
	}
	if view, ok := s.Router().Account(1); !ok || view.Balance == 0 {
		t.Errorf("the standby knows of account 1: %+v, %t", view, ok)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if len(checkpointsOf(t, passive)) == 0 {
		t.Error("the standby has written no checkpoint")
	}

	s = follow(t, passive)
	trade(x, rng, 500)
	n := core.NewOrder{Instrument: active.Instruments.Instruments[0].Symbol, Account: 1, Side: record.Buy, Offset: record.Open, Price: active.Instruments.Instruments[0].LowerLimit, Volume: 1}
	last := x.Router().Submit(&n)
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	want := state(t, x)
	y, err := s.TakeOver(t.Context(), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	mustEqual(t, "the exchange that took over", want, state(t, y))
	if r := y.Recovery(); !r.Fenced {
		t.Errorf("%+v", r)
	}
	if had, has := s.Stats().Checkpoint, y.Stats().Checkpoint; had.Newest == 0 || has.Newest < had.Newest || has.Time < had.Time {
		t.Errorf("the standby had the checkpoint %+v, the exchange has %+v", had, has)
	}
	// The old exchange may have acknowledged orders that are lost. Their ids must not be reused.
	if res := y.Router().Submit(&n); last.OrderID == 0 || res.OrderID < last.OrderID+1_000_000 {
		t.Errorf("the order after %+v is %+v", last, res)
	}
	trade(x, rng, 10)
	select {
	case <-x.Failed():
	case <-time.After(20 * time.Second):
		t.Error("the exchange before goes on")
	}
	trade(y, rng, 1000)
	mustRebuild(t, storage.Map(), closeDrained(t, y))
	if left, err := filepath.Glob(filepath.Dir(passive.OutboxDir) + "/*"); err != nil || len(left) != 3 {
		t.Errorf("beside the outbox: %v, %v", left, err)
	}
}

// A new standby starts from another exchange's checkpoint. If that is damaged, it reads all records.
func TestStandbyFetchesACheckpoint(t *testing.T) {
	storage := startStorage(t, 1)
	active := testConfig(t, storage.Map())
	active.CheckpointEvery = 10 * time.Millisecond
	x := open(t, active)
	fund(t, x)
	trade(x, rand.New(rand.NewPCG(5, 1)), 1000)
	for len(checkpointsOf(t, active)) == 0 {
		time.Sleep(time.Millisecond)
	}
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	want := state(t, x)
	for _, damaged := range []bool{false, true} {
		passive := testConfig(t, storage.Map())
		passive.CheckpointEvery = -1
		passive.FetchCheckpoint = func(_ context.Context, after uint64) (io.ReadCloser, error) {
			r, err := CheckpointDir(active).Open(after)
			if damaged && err == nil {
				return struct {
					io.Reader
					io.Closer
				}{io.LimitReader(r, 100), r}, nil // less than even a checkpoint from before the first account
			}
			return r, err
		}
		s := follow(t, passive)
		mustEqual(t, fmt.Sprintf("the standby, with a damaged checkpoint %t", damaged), want, caughtUp(t, s, want.GlobalSeq))
		if kept := len(checkpointsOf(t, passive)) > 0; kept == damaged {
			t.Errorf("damaged %t, kept %t", damaged, kept)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// What a takeover leaves in the old outbox is reported as lost.
func TestWhatIsGivenUpIsCountedAsLost(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	x := open(t, active)
	fund(t, x)
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	s := follow(t, passive)
	up := down(t, storage, "s1")
	if r := x.Router().Deposit(1, 5, 99); r.Reason != risk.OK {
		t.Fatal(r.Reason)
	}
	terms := &active.Instruments.Instruments[slices.IndexFunc(active.Instruments.Instruments, func(i order.Instrument) bool { return i.Symbol == symbols[1] })]
	for id := uint64(1); id <= 50; id++ {
		if r := x.Router().Submit(&core.NewOrder{
			Instrument: terms.Symbol, Account: 1, ClientOrderID: id, Side: record.Buy, Offset: record.Open, Price: terms.LowerLimit, Volume: 1,
		}); r.Reason != risk.OK {
			t.Fatal(r.Reason)
		}
	}
	x.config.CloseWait = time.Millisecond
	x.Close()
	up()
	y, err := s.TakeOver(t.Context(), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	active.SegmentRecords *= 2 // as after a restart with other settings
	lost, err := recorder.Retire(t.Context(), active.Config)
	if err != nil || lost.Records != 51 || lost.Orders != 50 || len(lost.Sample) != 50 || len(lost.Money) != 1 {
		t.Errorf("%+v, %v", lost, err)
	}
}

// Invalid outbox options fail when a standby starts, not when it takes over.
func TestAStandbyThatCouldNotTakeOver(t *testing.T) {
	c := testConfig(t, noStorage())
	c.OfflineAfter, c.QuotaBytes = time.Millisecond, 1<<20
	s, err := Follow(t.Context(), c)
	if err == nil {
		s.Close()
	}
	if !errors.Is(err, recorder.ErrConfig) {
		t.Errorf("got %v", err)
	}
}

// The journal's shard has lost records that the standby has applied. Only the active exchange's outbox has them, so the standby treats the
// shards as unreachable and does not take over.
func TestAStandbyWaitsForRecordsThatAShardHasLost(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	trade(x, rand.New(rand.NewPCG(4, 9)), 300)
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	s := follow(t, testConfig(t, storage.Map()))
	caughtUp(t, s, x.Stats().Outbox.Published)
	s.stop()
	defer s.client.Close()
	x.Close()
	read := func() (err error, heard bool) {
		before := s.mirror.Lag().Heard
		err = s.mirror.Read(bounded(t))
		return err, s.mirror.Lag().Heard.After(before)
	}
	if err, heard := read(); err != nil || !heard {
		t.Fatal(err, heard)
	}
	storage.Kill()
	if err := os.RemoveAll(storage.Of("s1")[0].DataDir); err != nil {
		t.Fatal(err)
	}
	for _, m := range storage.Members() {
		if err := storage.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := storage.AwaitLeaders(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err, heard := read(); !errors.Is(err, succession.ErrLost) || heard {
		t.Errorf("%v, heard %t", err, heard)
	}
}

// The standby of an idle exchange rarely calls the shards.
func TestAnIdleStandbyAsksRarely(t *testing.T) {
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	var calls atomic.Int64
	c := testConfig(t, storage.Map())
	c.Client.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			calls.Add(1)
			return invoke(ctx, method, req, reply, conn, options...)
		})}
	s := follow(t, c)
	defer s.Close()
	caughtUp(t, s, x.Stats().Outbox.Published)
	before := calls.Load()
	time.Sleep(2 * time.Second)
	// It asks two shards once in longPollWait, and both once more if there was something new.
	if n := calls.Load() - before; n > 12 {
		t.Errorf("%d calls in 2 s without a record, expected at most 12", n)
	}
	if silence := s.Silence(); silence > 10*time.Second {
		t.Errorf("the shards have been silent for %v", silence)
	}
}

// A large checkpoint is written in the background, and a takeover waits for it.
func TestStandbyWritesALargeCheckpoint(t *testing.T) {
	long.Scenario(t)
	const accounts = 1 << 14
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	passive.CheckpointEvery = time.Nanosecond
	x := open(t, active)
	drain := func() {
		if err := x.WaitDrained(bounded(t)); err != nil {
			t.Fatal(err)
		}
	}
	for id := uint64(1); id <= accounts; id++ {
		for x.Router().OpenAccount(id).Reason == risk.BacklogFull {
			drain()
		}
	}
	drain()
	s := follow(t, passive)
	caughtUp(t, s, x.Published())
	fund := func() core.State {
		for x.Router().Deposit(1, 1, 0).Reason == risk.BacklogFull {
			drain()
		}
		return caughtUp(t, s, x.Published())
	}
	fund() // the standby begins a checkpoint after this record at the latest
	want := fund()
	y, err := s.TakeOver(bounded(t), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	mustEqual(t, "the successor", want, state(t, y))
	if y.Stats().Checkpoint.Newest == 0 {
		t.Error("the takeover has no checkpoint")
	}
}

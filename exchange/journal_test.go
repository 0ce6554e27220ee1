package exchange

import (
	"context"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

var until = wait.Limit(30 * time.Second).Until

func journalState(t *testing.T, x *Exchange) *storagepb.JournalState {
	t.Helper()
	state, err := x.Client().Journal(bounded(t))
	if err != nil {
		t.Fatal(err)
	}
	return state
}

func tradeDurably(t *testing.T, x *Exchange, requests int) {
	t.Helper()
	if trade(x, rand.New(rand.NewPCG(x.Published(), 1)), requests) == 0 {
		t.Fatal("no request was accepted")
	}
	if err := x.WaitDurable(bounded(t), x.Published()); err != nil {
		t.Fatalf("%v: %+v", err, x.Stats().Senders)
	}
}

// closeAtOnce ends an exchange without waiting for any delivery.
func closeAtOnce(x *Exchange) {
	x.config.CloseWait = time.Nanosecond
	_, _ = x.Close() // the test looks at what storage has
}

// wipe restarts a shard of one member without its data.
func wipe(t *testing.T, storage *localcluster.Cluster, shard string) {
	t.Helper()
	up := down(t, storage, shard)
	if err := os.RemoveAll(storage.Of(shard)[0].DataDir); err != nil {
		t.Fatal(err)
	}
	up()
}

func TestAnAbsentShardStopsNobody(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	active.SegmentRecords, active.QuotaBytes = 256, 8*40<<10
	x := open(t, active)
	fund(t, x)
	up := down(t, storage, "s2")
	for x.Published() < 3*8*256 { // three times the quota
		until(t, "the outbox has room", func() bool { return x.Stats().Outbox.FreeRecords > 512 && resting(bounded(t), x, symbols[1]) == nil })
		trade(x, rand.New(rand.NewPCG(x.Published(), 1)), 50)
	}
	if err := x.WaitDurable(bounded(t), x.Published()); err != nil {
		t.Fatal(err)
	}
	want := state(t, x)
	closeAtOnce(x)
	if err := x.Undelivered(); err != nil {
		t.Error(err)
	}
	y, err := follow(t, passive).TakeOver(bounded(t), passive)
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, "the state after a takeover", want, state(t, y))
	tradeDurably(t, y, 50)
	want = state(t, y)
	closeAtOnce(y)
	if lost, err := recorder.Retire(bounded(t), active.Config); err != nil || lost.Records != 0 {
		t.Errorf("%+v, %v", lost, err)
	}
	z := open(t, passive)
	mustEqual(t, "the state after a restart", want, state(t, z))
	tradeDurably(t, z, 50)
	up()
	drained(t, z)
	mustRebuild(t, storage.Map(), closeDrained(t, z))
}

// While the journal's shard is down, no other shard gets a record. So a takeover voids none.
func TestShardsGetOnlyFinalRecords(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	x := open(t, active)
	fund(t, x)
	drained(t, x)
	want, s := state(t, x), follow(t, passive)
	up := down(t, storage, "s1")
	trade(x, rand.New(rand.NewPCG(1, 1)), 100)
	until(t, "s2's sender says that it waits", func() bool { return x.Stats().Senders[1].State == subscriber.StateRetrying })
	if last, err := x.Client().LastSeq(bounded(t), symbols[1], client.Replica{}); err != nil || last != 2 {
		t.Errorf("the other shard is read up to seq %d, %v; want the listing and its phase", last, err)
	}
	unsent := x.Published() - want.GlobalSeq
	closeAtOnce(x)
	up()
	y, err := s.TakeOver(bounded(t), passive)
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, "the successor's state", want, state(t, y))
	tradeDurably(t, y, 200)
	if err := needsShards(active.OutboxDir).Store(); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, active, recorder.ErrDiverged, "another exchange", "move")
	if lost, err := recorder.Retire(bounded(t), active.Config); err != nil || lost.Records != unsent {
		t.Errorf("%+v, %v; want %d records", lost, err, unsent)
	}
	tradeDurably(t, y, 10)
	mustRebuild(t, storage.Map(), closeDrained(t, y))
}

func TestAReadFindsWhatOnlyTheJournalHas(t *testing.T) {
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	drained(t, x)
	up := down(t, storage, "s2")
	tradeDurably(t, x, 50)
	sym := symbols[1]
	placed := x.Router().Submit(&core.NewOrder{Instrument: sym, Account: 1, Side: record.Buy, Offset: record.Open, Price: lowest(x, sym), Volume: 1})
	if err := x.WaitDurable(bounded(t), placed.GlobalSeq); err != nil {
		t.Fatal(err)
	}
	want := state(t, x)
	closeAtOnce(x)
	up()
	c, err := client.New(storage.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var got []record.Record
	keep := func(rs []record.Record) error { got = append(got, rs...); return nil }
	if err := c.Get(bounded(t), sym, client.ByID{Order: placed.OrderID}, client.Replica{}, keep); err != nil || len(got) != 1 || got[0].GlobalSeq != placed.GlobalSeq {
		t.Fatalf("the order: %v, %v", got, err)
	}
	last := got[0].Seq
	if st, err := c.Instrument(bounded(t), sym, client.Replica{}); err != nil || st.LastSeq >= 5 {
		t.Fatalf("the shard should lack it: %v, %v", st, err)
	}
	if seq, err := c.LastSeq(bounded(t), sym, client.Replica{}); err != nil || seq != last {
		t.Errorf("last seq %d, %v; want %d", seq, err, last)
	}
	if held, err := c.DurableInstruments(bounded(t), "s2"); err != nil || !slices.ContainsFunc(held.Instruments, func(st *storagepb.InstrumentStats) bool {
		return st.Instrument == sym.String() && st.LastSeq == last && st.LastTime == got[0].Time
	}) {
		t.Errorf("the shard's instruments: %v, %v; want seq %d", held, err, last)
	}
	for r, n := range map[client.Range]uint64{{}: last, {Limit: 5}: 5, {FromSeq: 2, ToSeq: 6}: 5, {FromSeq: last}: 1, {FromTime: got[0].Time + 1}: 0} {
		got = nil
		if err := c.Scan(bounded(t), sym, r, client.Replica{}, keep); err != nil || uint64(len(got)) != n {
			t.Errorf("%+v: %d records, %v; want %d", r, len(got), err, n)
		}
	}
	mustRebuildFromLeaders(t, storage.Map(), want)
}

func TestTheJournalOutlivesSnapshotsAndRestarts(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	tradeDurably(t, x, 200)
	if _, err := x.Client().Snapshot(bounded(t), "s1", storage.Of("s1")[0].ID); err != nil {
		t.Fatal(err)
	}
	tradeDurably(t, x, 200)
	want := closeDrained(t, x)
	down(t, storage, "s1")()
	wipe(t, storage, "s2")
	y := open(t, testConfig(t, storage.Map()))
	mustEqual(t, "the state from the journal alone", want, state(t, y))
	drained(t, y)
	mustRebuild(t, storage.Map(), want)
}

// The journal is opened on the condition that it is as it was compared.
func TestAStaleStartFencesNoJournalWriter(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	traded(t, config, 1)
	other := open(t, testConfig(t, storage.Map()))
	config.Client.Dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			if method == storagepb.Journal_Open_FullMethodName {
				tradeDurably(t, other, 10)
			}
			return invoke(ctx, method, req, reply, conn, options...)
		})}
	mustRefuse(t, config, recorder.ErrDiverged, "another exchange")
	tradeDurably(t, other, 10)
}

// withYoungJournal returns an exchange whose journal has begun again after its last record.
func withYoungJournal(t *testing.T, config Config) *Exchange {
	t.Helper()
	x := open(t, config)
	fund(t, x)
	closeDrained(t, x)
	config.AcceptLoss = true
	x = open(t, config)
	if s := journalState(t, x); s.Start != x.Published() {
		t.Fatalf("%v, with %d published", s, x.Published())
	}
	return x
}

// A journal that has just begun has no record to compare an outbox with.
func TestAStaleOutboxDoesNotContinueAnEmptyJournal(t *testing.T) {
	storage := startStorage(t, 1)
	x := withYoungJournal(t, testConfig(t, storage.Map()))
	stale := testConfig(t, noStorage())
	traded(t, storageless(stale), 7)
	given, err := stale.Succession(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := given.Disk.SetLabel(succession.Label{History: x.History()}); err != nil {
		t.Fatal(err)
	}
	stale.Shards = storage.Map()
	mustRefuse(t, stale, recorder.ErrDiverged, "the journal begins after", "move the outbox away")
	tradeDurably(t, x, 10)
}

func TestAStandbyBehindTheJournalNeedsNoShard(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	traded(t, active, 1)
	x := open(t, active)
	if _, err := x.Client().TrimJournal(bounded(t), &storagepb.JournalTrimRequest{Through: x.Published()}); err != nil {
		t.Fatal(err)
	}
	down(t, storage, "s2")
	defer closeAtOnce(x)
	var asked atomic.Bool
	passive.FetchCheckpoint = func(_ context.Context, after uint64) (io.ReadCloser, error) {
		if !asked.Swap(true) { // the standby begins far behind
			return nil, nil
		}
		return CheckpointDir(active).Open(after)
	}
	s := follow(t, passive)
	defer s.Close()
	tradeDurably(t, x, 20)
	until(t, "the standby catches up", func() bool { return s.Published() == x.Published() })
	mustEqual(t, "the standby's state", state(t, x), caughtUp(t, s, x.Published()))
}

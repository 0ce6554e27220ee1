package tape_test

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// The records that the exchange had when the tape was opened may be lost in a takeover.
func TestATapeDoesNotWaitForLostRecords(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	// It is durable after the instrument's first records.
	if _, err := pb.NewAccountsClient(w.Exchange).Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 1, Durable: true}); err != nil {
		t.Fatal(err)
	}
	for _, last := range []uint64{1000, 1_000_000} { // the second is further ahead than a tape looks back
		ctx, cancel := context.WithCancel(t.Context())
		trades := tape.New(w.Storage, "IF2501", last, slog.New(slog.DiscardHandler))
		var running sync.WaitGroup
		running.Go(func() { trades.Run(ctx) })
		select {
		case <-trades.Ready():
			if from := trades.TradesFrom(); from != 1 {
				t.Errorf("with seq %d it has not read the stream from its beginning: %d", last, from)
			}
		case <-time.After(30 * time.Second):
			t.Errorf("with seq %d it never gets ready", last)
		}
		cancel()
		running.Wait()
	}
}

// A tape with void trades is replaced, and the next one has them neither in its trades nor in its bars. The second cut is in the bar
// of the first, unless the test happens to cross into the next.
func TestVoidTradesLeaveTheTape(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartSplit(t)
	trade := func(price string, volume int64) (seq uint64) {
		for account, side := range []pb.Side{pb.Side_SIDE_BUY, pb.Side_SIDE_SELL} {
			o, err := pb.NewOrderEntryClient(w.Exchange).Submit(t.Context(), &pb.SubmitRequest{
				Instrument: "IF2501", Account: uint64(account + 1), Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: volume,
			})
			if err != nil || o.RejectReason != "" {
				t.Fatal(o, err)
			}
			seq = o.Seq
		}
		return seq
	}
	early, release := w.Tapes.Open("IF2501", 1)
	early.Reach(t.Context(), trade("3921.4", 1))
	w.Void(t, func() { trade("3930", 10) })
	trade("3921.6", 2)
	w.Void(t, func() { trade("3900", 20) })
	last := trade("3921.8", 4)
	var trades *tape.Tape
	wait.Limit(time.Minute).Until(t, "the set has a tape with the last trade", func() bool {
		release()
		trades, release = w.Tapes.Open("IF2501", last)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		return trades != early && trades.Reach(ctx, last)
	})
	defer release()
	var lots, inBars, low, high int64 = 0, 0, math.MaxInt64, 0
	all, _ := trades.After(0, 10)
	for i := range all {
		lots += all[i].Volume
	}
	for _, b := range trades.Bars(tape.BarNanos, 0) {
		inBars, low, high = inBars+b.Volume, min(low, b.Low), max(high, b.High)
	}
	if lots != 7 || inBars != 7 || high-low != 2 {
		t.Errorf("the tape has %d lots, and %d in bars of a range of %d ticks; want 7, 7 and 2", lots, inBars, high-low)
	}
}

// One tape is open when the shard fails, and the other is opened afterwards.
func TestATapeGoesOnWithoutItsShard(t *testing.T) {
	w := gatewaytest.StartApart(t)
	early, done := w.Tapes.Open("IF2501", 1)
	defer done()
	<-early.Ready()
	w.Kill(t, "s2-0")
	var last uint64
	for account, side := range []pb.Side{pb.Side_SIDE_BUY, pb.Side_SIDE_SELL} {
		o, err := pb.NewOrderEntryClient(w.Exchange).Submit(t.Context(), &pb.SubmitRequest{
			Instrument: "IF2501", Account: uint64(account + 1), Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: 1,
		})
		if err != nil || o.RejectReason != "" {
			t.Fatal(o, err)
		}
		last = o.Seq
	}
	others := tape.NewSet(w.Storage, slog.New(slog.DiscardHandler))
	defer others.Close()
	late, _ := others.Open("IF2501", last)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for name, trades := range map[string]*tape.Tape{"early": early, "late": late} {
		trades.Reach(ctx, last)
		if all, _ := trades.After(0, 10); len(all) != 1 {
			t.Errorf("the %s tape has %d trades, want 1", name, len(all))
		}
	}
}

func TestATapeThatBeganWithoutItsShardIsCompleted(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := gatewaytest.StartApart(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	trade := func() (last uint64) {
		for account, side := range []pb.Side{pb.Side_SIDE_BUY, pb.Side_SIDE_SELL} {
			o, err := pb.NewOrderEntryClient(w.Exchange).Submit(ctx, &pb.SubmitRequest{
				Instrument: "IF2501", Account: uint64(account + 1), Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: 1, Durable: true,
			})
			must(o, err)
			last = o.Seq
		}
		return last
	}
	stored := errors.New("stored")
	if err := w.Storage.Tail(ctx, record.MustSymbol("IF2501"), trade(), client.Replica{}, func([]record.Record) error { return stored }); !errors.Is(err, stored) {
		t.Fatal(err)
	}
	must(w.Storage.TrimJournal(ctx, &storagepb.JournalTrimRequest{Through: math.MaxUint64}))
	w.Kill(t, "s2-0")
	storage, err := client.New(w.Storage.Map(), client.Options{})
	must(storage, err)
	defer storage.Close()
	tapes, last := tape.NewSet(storage, slog.New(slog.DiscardHandler)), trade()
	defer tapes.Close()
	late, _ := tapes.Open("IF2501", last)
	late.Reach(ctx, last)
	all, changed := late.After(0, 10)
	if len(all) != 1 {
		t.Fatalf("%d trades without the shard, want 1", len(all))
	}
	must(nil, w.Cluster.StartNode(ctx, "s2-0"))
	select {
	case <-changed:
	case <-ctx.Done():
	}
	if all, _ = late.After(0, 10); len(all) != 2 || len(late.Bars(tape.BarNanos, 0)) == 0 {
		t.Errorf("%d trades, and bars %v", len(all), late.Bars(tape.BarNanos, 0))
	}
}

// A bar that has lost its highest trade is drawn again from the shard. If that has been trimmed, the bar goes.
func TestABarIsReadAgainForTheBustOfAForgottenTrade(t *testing.T) {
	for _, trimmed := range []bool{false, true} {
		w := gatewaytest.Start(t, 1)
		trades, done := w.Tapes.Open("IF2501", 1)
		defer done()
		trade := func(price string) {
			for account, side := range []pb.Side{pb.Side_SIDE_BUY, pb.Side_SIDE_SELL} {
				o, err := pb.NewOrderEntryClient(w.Exchange).Submit(t.Context(), &pb.SubmitRequest{
					Instrument: "IF2501", Account: uint64(account + 1), Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: 1,
				})
				if err != nil || o.RejectReason != "" || !trades.Reach(t.Context(), o.Seq) {
					t.Fatal(o, err)
				}
			}
		}
		trade("3900")
		if trimmed {
			w.Trim(t)
		}
		trade("4100")
		trade("3910")
		all, changed := trades.After(0, 3)
		trades.ForgetTrades()
		if _, err := pb.NewOperationsClient(w.Exchange).Bust(t.Context(), &pb.BustRequest{Instrument: "IF2501", TradeId: all[1].TradeID, Reason: "a typing error"}); err != nil {
			t.Fatal(err)
		}
		<-changed
		var lots, high int64
		for _, b := range trades.Bars(tape.BarNanos, 0) {
			lots, high = lots+b.Volume, max(high, b.High)
		}
		if high > 3910*5 || lots != 2 && !trimmed {
			t.Errorf("trimmed: %v: %d lots up to %d ticks", trimmed, lots, high)
		}
	}
}

package pair

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// Busts, previews and adjustments work at either exchange, and a successor carries out none of them again.
func TestCorrectionsAcrossAHandover(t *testing.T) {
	long.Scenario(t)
	w := newWorld(t, 1)
	w.closeWait, w.takeoverAfter = 30*time.Second, 3*time.Second
	w.run()
	x, ctx := w.fund(), t.Context()
	_, _, other := w.connect(x)
	awaitStandby(t, other)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	active := w.servers[0]
	if w.current[1].Load() == x {
		active = w.servers[1]
	}
	conn, err := grpc.NewClient(active, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(nil, err)
	defer conn.Close()
	desk, entry := pb.NewOperationsClient(conn), pb.NewOrderEntryClient(conn)
	trade := func(buyer uint64, price string) (id uint64) {
		for side, account := range map[pb.Side]uint64{pb.Side_SIDE_BUY: buyer, pb.Side_SIDE_SELL: 3 - buyer} {
			must(entry.Submit(ctx, &pb.SubmitRequest{Instrument: "IF2501", Account: account, Side: side, Offset: pb.Offset_OFFSET_NET, Price: price, Volume: 1, Durable: true}))
		}
		x.Router().Query(func(_ int64, e *core.Exchange) { id = e.LastTradeID() })
		return id
	}
	first := trade(1, "3900")
	trade(1, "3910")
	before, _ := x.Router().Account(1)
	var changesCopy atomic.Bool
	x.Router().Query(func(_ int64, live *core.Exchange) {
		live.OnNewDay(func(_ int64, e *core.Exchange) { changesCopy.Store(e != live) })
	})
	if must(desk.PreviewSettlement(ctx, &pb.SettleRequest{})); !changesCopy.Load() {
		t.Error("a preview leaves out the terms that change within a settlement")
	}
	slip := trade(2, "3600")
	must(desk.Bust(ctx, &pb.BustRequest{Instrument: "IF2501", TradeId: slip, DryRun: true}))

	dropCopy := func(corrections bool) pb.MarketData_ExecutionsClient {
		stream, err := pb.NewMarketDataClient(conn).Executions(ctx, &pb.ExecutionsRequest{Corrections: corrections})
		must(nil, err)
		must(stream.Header())
		return stream
	}
	earlier, aware := dropCopy(false), dropCopy(true)
	var busts atomic.Int64
	var preview *pb.SettlementPreview
	for round := range 2 {
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() {
				if out, err := desk.Bust(ctx, &pb.BustRequest{Instrument: "IF2501", TradeId: slip, Reason: "a slip"}); err != nil {
					t.Error(err)
				} else if !out.AlreadyBusted {
					busts.Add(1)
				}
			})
		}
		calls.Wait()
		out, err := desk.AdjustCash(ctx, &pb.AdjustCashRequest{Account: 1, Counterparty: 2, Money: "-2.50", Reference: 9})
		if err != nil || busts.Load() != 1 || out.Account.Balance != before.Balance-250 || out.Account.Available != before.Available-250 {
			t.Fatalf("after %d busts: %v, %v; before the slip: %+v", busts.Load(), out, err, before)
		}
		preview, err = desk.PreviewSettlement(ctx, &pb.SettleRequest{})
		if err != nil || preview.Prices[0].Price != "3905.0" || preview.Prices[0].Lots != 2 || preview.Prices[1].Source != pb.PriceSource_PRICE_SOURCE_PREVIOUS {
			t.Fatalf("preview: %v, %v", preview, err)
		}
		if round == 0 {
			if e, err := earlier.Recv(); status.Code(err) != codes.FailedPrecondition {
				t.Errorf("a drop copy that knows no busts: %v, %v", e, err)
			}
			if e, err := aware.Recv(); e.GetKind() != pb.ExecutionKind_EXECUTION_KIND_BUSTED {
				t.Errorf("a drop copy with corrections: %v, %v", e, err)
			}
			must(recorderpb.NewPairClient(conn).Handover(ctx, &recorderpb.HandoverRequest{}))
		}
	}
	settle := &pb.SettleRequest{Day: preview.Day, Prices: map[string]string{"IF2501": "3906", "IC2501": preview.Prices[1].Price, "IH2501": preview.Prices[2].Price}}
	if preview, err = desk.PreviewSettlement(ctx, settle); err != nil || preview.Gains != "600.00" || preview.Losses != "600.00" {
		t.Errorf("preview with prices: %v, %v", preview, err)
	}
	must(pb.NewControlClient(conn).Settle(ctx, settle))
	if _, err := desk.AdjustCash(ctx, &pb.AdjustCashRequest{Account: 1, Money: "5", TradeId: 1 << 60}); status.Code(err) != codes.NotFound {
		t.Errorf("an adjustment for a trade that has not happened: %v", err)
	}
	for id, want := range map[uint64]codes.Code{first: codes.FailedPrecondition, slip: codes.OK, slip + 1: codes.NotFound} {
		if _, err := desk.Bust(ctx, &pb.BustRequest{Instrument: "IF2501", TradeId: id}); status.Code(err) != want {
			t.Errorf("trade %d after the settlement: %v, want %s", id, err, want)
		}
	}
}

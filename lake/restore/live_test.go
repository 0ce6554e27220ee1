package restore_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// buy makes two accounts trade with each other, the given number of times in each instrument.
func buy(t *testing.T, x *exchange.Exchange, times int) {
	t.Helper()
	for range times {
		for _, name := range []string{"IF2501", "IC2501", "IH2501"} {
			sym := record.MustSymbol(name)
			view, _ := x.Router().Instrument(sym)
			for i, side := range []record.Side{record.Buy, record.Sell} {
				if got := x.Router().Submit(&core.NewOrder{
					Instrument: sym, Account: uint64(i + 1), Side: side, Offset: record.Open, TimeInForce: record.GFD,
					Price: (view.Terms.LowerLimit + view.Terms.UpperLimit) / 2, Volume: 1,
				}); got.Reason != risk.OK {
					t.Fatalf("%s: %s", name, got.Reason)
				}
			}
		}
	}
}

// A shard is lost with all its data while the exchange runs. A new shard of the same name is restored from the lake, and the
// exchange does not write to it meanwhile. Then the exchange delivers the later records from its outbox. Trading never stops.
func TestOneShardWhileTheExchangeRuns(t *testing.T) {
	shards := laketest.StartShards(t, 1)
	set, err := laketest.Instruments()
	if err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), exchange.Config{
		Shards: shards.Map(), Instruments: set, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, CloseWait: 30 * time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	for id := range uint64(2) {
		x.Router().OpenAccount(id + 1)
		x.Router().Deposit(id+1, 1e13, id+1)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	drained := func() {
		t.Helper()
		if err := x.WaitDrained(ctx); err != nil {
			t.Fatalf("%v; %+v", err, x.Stats().Senders)
		}
	}
	lake, err := warehouse.Open(ctx, t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	exporter := export.New(export.Config{Client: shards.Client, Lake: lake})
	buy(t, x, 100)
	drained()
	if _, err := exporter.Once(ctx); err != nil {
		t.Fatal(err)
	}
	buy(t, x, 100) // the shard is lost before these are exported
	drained()

	own := []string{"IC2501", "IH2501"}
	if err := shards.RenewShard(ctx, "s2", append(own, record.RestoreStream)); err != nil {
		t.Fatal(err)
	}
	buy(t, x, 100)
	contents, err := readback.Load(ctx, lake)
	if err != nil {
		t.Fatal(err)
	}
	cut, err := contents.Cut(ctx, readback.Point{})
	if err != nil {
		t.Fatal(err)
	}
	config := restore.Config{Client: shards.Client, Lake: lake, Cut: cut, Shard: "s2"}
	for range 2 { // the second run finds nothing to do
		restored, err := restore.Run(ctx, config)
		if err != nil || len(restored) != len(own) || restored[0].GlobalSeq > cut.GlobalSeq {
			t.Fatalf("%+v, %v", restored, err)
		}
	}
	if _, err := shards.Client.AssignInstruments(ctx, "s2", own); err != nil {
		t.Fatal(err)
	}
	buy(t, x, 100)
	drained()
	if _, err := restore.Run(ctx, config); !errors.Is(err, restore.ErrInUse) {
		t.Errorf("a restore to a shard in use: %v", err)
	}
	closed, err := x.Close()
	if err != nil || !closed.Drained {
		t.Fatalf("drained %t, %v", closed.Drained, err)
	}
	rebuilt, err := exchange.Rebuild(ctx, shards.Client, exchange.RebuildOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if d := rebuilt.State.Diff(closed.State); len(d) > 0 || rebuilt.Records != closed.State.GlobalSeq {
		t.Errorf("%d records up to %d: %q", rebuilt.Records, closed.State.GlobalSeq, d)
	}
	if _, err := exporter.Once(ctx); err != nil {
		t.Fatal(err)
	}
	if state, err := lake.State(ctx); err != nil || state.Through != closed.State.GlobalSeq {
		t.Errorf("the lake is complete up to %d of %d, %v", state.Through, closed.State.GlobalSeq, err)
	}
}

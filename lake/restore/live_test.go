package restore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// A shard is lost with all its data while the exchange runs. A new shard of the same name is restored from the lake, and the
// exchange does not write to it meanwhile. Then the exchange delivers the later records from the journal. Trading never stops,
// and orders stay durable.
func TestOneShardWhileTheExchangeRuns(t *testing.T) {
	long.Scenario(t)
	restoreLive(t, "s2", "IC2501", "IH2501")
}

// The journal is lost with its shard. The later records come from the outbox, and the journal begins again.
func TestTheJournalsShardWhileTheExchangeRuns(t *testing.T) {
	long.Scenario(t)
	restoreLive(t, "s1", "IF2501", record.AccountStream)
}

func restoreLive(t *testing.T, shard string, own ...string) {
	shards := laketest.StartShards(t, 1)
	x := shards.StartExchange(t)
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
	laketest.Trade(t, x, 100)
	drained()
	if _, err := exporter.Once(ctx); err != nil {
		t.Fatal(err)
	}
	laketest.Trade(t, x, 100) // the shard is lost before these are exported
	drained()

	if err := shards.RenewShard(ctx, shard, append(own, record.RestoreStream)); err != nil {
		t.Fatal(err)
	}
	laketest.Trade(t, x, 100)
	if shard != shards.Client.JournalShard().Name {
		if err := x.WaitDurable(ctx, x.Published()); err != nil {
			t.Fatal(err)
		}
	}
	contents, err := readback.Load(ctx, lake)
	if err != nil {
		t.Fatal(err)
	}
	cut, err := contents.Cut(ctx, readback.Point{})
	if err != nil {
		t.Fatal(err)
	}
	config := restore.Config{Client: shards.Client, Lake: lake, Cut: cut, Shard: shard}
	for range 2 { // the second run finds nothing to do
		restored, err := restore.Run(ctx, config)
		if err != nil || len(restored) != len(own) || restored[0].GlobalSeq > cut.GlobalSeq {
			t.Fatalf("%+v, %v", restored, err)
		}
	}
	if _, err := shards.Client.AssignInstruments(ctx, shard, own); err != nil {
		t.Fatal(err)
	}
	laketest.Trade(t, x, 100)
	drained()
	for open := false; !open; {
		laketest.Trade(t, x, 1)
		drained()
		state, err := shards.Client.Journal(ctx)
		if err != nil {
			t.Fatal(err)
		}
		open = state.IsOpen() && state.End == x.Published()
	}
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

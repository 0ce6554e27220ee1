package restore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// A shard lacks what the journal has dropped. Nobody has to prepare it for its restore.
func TestAGapBeforeTheJournalIsFilled(t *testing.T) {
	shards := laketest.StartShards(t, 1)
	x := shards.StartExchange(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v; %+v", err, x.Stats().Senders)
		}
	}
	lake, err := warehouse.Open(ctx, t.TempDir(), warehouse.Options{})
	must(err)
	laketest.Trade(t, x, 50)
	must(x.WaitDrained(ctx))
	dropped := x.Published()
	laketest.Trade(t, x, 50)
	must(x.WaitDrained(ctx))
	_, err = export.New(export.Config{Client: shards.Client, Lake: lake}).Once(ctx)
	must(err)
	_, err = shards.Client.TrimJournal(ctx, &storagepb.JournalTrimRequest{Through: dropped})
	must(err)
	must(shards.RenewShard(ctx, "s2", []string{"IC2501", "IH2501"}))
	contents, err := readback.Load(ctx, lake)
	must(err)
	cut, err := contents.Cut(ctx, readback.Point{})
	must(err)
	config := restore.Config{Client: shards.Client, Lake: lake, Cut: cut}
	_, err = shards.Client.AssignInstruments(ctx, "s2", []string{"IC2501", "IH2501"})
	must(err)
	if _, err := restore.Run(ctx, config); !errors.Is(err, restore.ErrInUse) {
		t.Fatalf("a restore of all shards under an open journal: %v", err)
	}
	laketest.Trade(t, x, 50)
	config.Shard = "s2"
	_, err = restore.Run(ctx, config)
	must(err)
	must(x.WaitDrained(ctx))
	want, err := x.State()
	must(err)
	rebuilt, err := exchange.Rebuild(ctx, shards.Client, exchange.RebuildOptions{From: func(string) client.Replica { return client.Replica{} }})
	must(err)
	if d := rebuilt.State.Diff(want); len(d) > 0 {
		t.Error(d)
	}
}

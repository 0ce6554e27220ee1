package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/anyevent"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// A lake with events of every kind is verified, adopted and restored.
func TestAnyEventIsRestored(t *testing.T) {
	long.Scenario(t)
	dir, lake, copied := t.TempDir(), t.TempDir(), t.TempDir()
	run := func(args ...string) {
		t.Helper()
		_, err := execute(t, args...)
		check(t, err)
	}
	export := func(listings []*pb.Listing, transactions ...*pb.Transaction) {
		t.Helper()
		w, err := writer.Open(t.Context(), writer.Options{Dir: dir, BacklogBytes: 35 << 20})
		check(t, err)
		_, listErr := sidecar.Publisher(w).List(t.Context(), &pb.ListRequest{Listings: listings})
		_, err = sidecar.Publisher(w).Publish(t.Context(), &pb.PublishRequest{Durable: true, Transactions: transactions})
		check(t, listErr, err, w.Close())
		run("--data-dir", dir, "--lake", lake, "--once")
	}
	inLots := &pb.Event{Instrument: "A", Body: &pb.Event_Trade{Trade: &pb.Trade{TradeText: "a", Price: "1", Volume: 1}}}
	export([]*pb.Listing{{Instrument: "A", Tick: "1"}}, &pb.Transaction{Sequence: 1, Events: []*pb.Event{inLots}})

	source := anyevent.New(3)
	var transactions []*pb.Transaction
	for sequence := range uint64(300) {
		transactions = append(transactions, source.Transaction(sequence+2))
	}
	export(source.Listings(), transactions...)
	check(t, os.CopyFS(copied, os.DirFS(lake)))
	run("lake", "adopt", "--lake", copied)
	run("lake", "verify", "--lake", copied)

	restored, again := filepath.Join(t.TempDir(), "new"), t.TempDir()
	run("restore", "--from", copied, "--data-dir", restored)
	run("--data-dir", restored, "--lake", again, "--once")
	want, got := recordsIn(t, lake), recordsIn(t, again)
	if len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf("the restored shards have %d records, or others than the %d of the lake", len(got), len(want))
	}
}

func recordsIn(t *testing.T, dir string) (all []record.Record) {
	l, err := warehouse.Open(t.Context(), dir, warehouse.Options{})
	check(t, err)
	contents, err := readback.Load(t.Context(), l)
	check(t, err)
	check(t, contents.Read(t.Context(), 0, contents.Through, record.Symbol{}, func(rs []record.Record) error {
		all = append(all, rs...)
		return nil
	}))
	slices.SortFunc(all, func(a, b record.Record) int { return int(a.GlobalSeq) - int(b.GlobalSeq) })
	return all
}

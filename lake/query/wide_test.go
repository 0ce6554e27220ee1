package query

import (
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// The exchange allows 2^60 minor units.
func TestAnAmountOfNineteenDigitsFitsItsColumn(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	shards, records := laketest.StartShards(t, 1), laketest.Day(t, 1, 300)
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	var updates []*record.AccountUpdate
	for i := range records {
		if records[i].Type == record.TypeAccountUpdate {
			updates = append(updates, records[i].AccountUpdate())
		}
	}
	updates[len(updates)-1].Balance, updates[len(updates)-1].Realised = 1<<60, -1<<61
	exporter := export.New(export.Config{Client: shards.Client, Lake: lake})
	check := func(when string) {
		t.Helper()
		loaded := must(lake.Table(t.Context(), tables.AccountUpdates))
		got := answer(t, connectTo(t, Config{Lake: lake}), "select count(*), max(balance), min(realised), typeof(max(balance)) from account_updates")
		if want := fmt.Sprint(len(updates), " 11529215046068469.76 -23058430092136939.52 DECIMAL(19,2)"); got != want || !warehouse.IsWide(loaded) {
			t.Errorf("%s: got %q, want %q in %s", when, got, want, loaded.Schema())
		}
		checkReadBack(t, lake, shards.Client, records[len(records)-1].GlobalSeq)
	}
	for _, part := range laketest.Parts(records, 4) {
		shards.Store(t, part)
		must(exporter.Once(t.Context()))
	}
	check("in files of both kinds")
	must(exporter.Compact(t.Context(), tables.AccountUpdates))
	check("compacted")
}

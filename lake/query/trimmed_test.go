//go:build linux

package query

import (
	"maps"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func sourceWithLake(t *testing.T, shards *client.Client, lake *warehouse.Lake) feed.Source {
	address, _ := serveLakes(t, map[string]*warehouse.Lake{"": lake})
	server := must(feed.DialLake(address, "", nil))
	t.Cleanup(server.Close)
	return feed.Source{Storage: shards, Lake: server}
}

func TestTheLakeGivesAWriterTheIDsWithTexts(t *testing.T) {
	long.Scenario(t)
	s := openStore(t, "spot")
	s.send("trade 'tradeId': 1, 'tradeText': 't', 'takerAccountText': 'alice', "+someTrade, "deposit 'account': 7, 'amount': '1', 'reference': 3, 'referenceText': 'r'")
	through := must(s.shards.Journal(t.Context())).End
	s.send("trade 'tradeText': 'later', " + someTrade)
	s.export()
	got := make(map[catalog.ID]bool)
	must(0, sourceWithLake(t, s.shards, s.lake).IDsInLake(t.Context(), 0, through, func(ids []catalog.ID, _ uint64) error {
		for _, id := range ids {
			got[id] = true
		}
		return nil
	}))
	want := map[catalog.ID]bool{
		{Kind: catalog.TradeID, Number: 1, Text: record.TextID("t")}:                            true,
		{Kind: catalog.AccountID, Number: record.TextID("alice"), Text: record.TextID("alice")}: true,
		{Kind: catalog.ReferenceID, Number: 3, Text: record.TextID("r")}:                        true,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// It asks for the orders of the first records of each type.
func TestTheLakeGivesAGatewayTheRecordsOfAnOrder(t *testing.T) {
	long.Scenario(t)
	s, lake := laketest.StartShards(t, 1), must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	records := laketest.Day(t, 1, 1500)
	s.Store(t, records)
	must(export.New(export.Config{Client: s.Client, Lake: lake}).Once(t.Context()))
	source, seen := sourceWithLake(t, s.Client, lake), map[record.Type]int{}
	for _, r := range records {
		var ids [record.MaxIDs]record.ID
		for _, id := range ids[:r.IDs(&ids)] {
			if id.Kind != record.OrderID || seen[r.Type] == 4 {
				continue
			}
			seen[r.Type]++
			want := slices.DeleteFunc(slices.Clone(records), func(other record.Record) bool { return other.Instrument != r.Instrument || !other.HasID(id) })
			if got := must(source.OrderInLake(t.Context(), r.Instrument, id.Value)); !slices.Equal(got, want) {
				t.Errorf("order %d of a %v: got %d records, want %d", id.Value, r.Type, len(got), len(want))
			}
		}
	}
	for _, needed := range []record.Type{record.TypeTradeExecuted, record.TypeOrderCancel, record.TypeOrderAmend, record.TypeOrderNamed} {
		if seen[needed] == 0 {
			t.Errorf("the day has no %v", needed)
		}
	}
}

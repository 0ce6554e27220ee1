//go:build linux

package query

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/tables"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// History has a trade on each of 14 days, and the engine begins an hour after the last, in another market.
func TestATradeIsDoubtedOnceTheEngineHasItInAnotherForm(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	for id := 1; id <= 14; id++ {
		history.now += (24 * time.Hour).Nanoseconds()
		history.send(fmt.Sprint(sharedTrade, id))
	}
	history.export()
	spot.now = history.now + time.Hour.Nanoseconds()
	spot.instrument = "B"
	spot.send("trade 'price': '6', 'quantity': '1', 'tradeId': 15")
	both, _ := commonView(t, clusters.Cluster{Name: history.name, Lake: history.lake.Root()}, spot.entry)
	replies{"select count(*) from trades": "15"}.check(t, "before the copy", both)

	spot.instrument = "A"
	spot.send(sharedTrade + "14")
	replies{
		"select count(*) from trades":                           "refused: may count twice",
		"select count(*) from trades where time < '2025-01-15'": "12",
		"select count(*) from trades where cluster = 'spot'":    "2",
	}.check(t, "after the copy", both)
}

func TestTheNewestImportedTradeNeedsOneFileBesideAnEngine(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := openStore(t, "history"), openStore(t, "spot")
	history.now = time.Date(2025, 1, 2, 0, 0, 0, 0, time.UTC).UnixNano()
	must(history.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Tick: "1", Lot: "1"}}}))
	for id := range fewFiles + 1 {
		history.now += time.Hour.Nanoseconds()
		history.send(fmt.Sprint("trade 'price': '5', 'volume': 1, 'tradeId': ", id+1))
		history.export()
	}
	spot.send(sharedTrade + "99")
	both, _ := commonView(t, clusters.Cluster{Name: history.entry.Name, Lake: history.lake.Root()}, spot.entry)
	const newest = "select trade_id from trades where cluster = 'history' order by time desc limit 1"
	if id, files := answer(t, both, newest), filesRead(t, both, tables.Trades, newest); id != "13" || files != 1 {
		t.Errorf("the trade %s is found in %d files", id, files)
	}
}

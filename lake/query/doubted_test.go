//go:build linux

package query

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// History has a file for each of 14 days, and the engine begins an hour after the last, in another market.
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
	const newest = "select trade_id from trades order by time desc limit 2"
	if ids, files := answer(t, both, newest), filesRead(t, both, tables.Trades, newest); ids != "15; 14" || files > 2 {
		t.Errorf("the newest trades %s are found in %d files of history", ids, files)
	}

	spot.instrument = "A"
	spot.send(sharedTrade + "14")
	replies{
		"select count(*) from trades":                           "refused: may count twice",
		"select count(*) from trades where time < '2025-01-15'": "12",
		"select count(*) from trades where cluster = 'spot'":    "2",
	}.check(t, "after the copy", both)
}

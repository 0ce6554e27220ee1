//go:build linux

package query

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestAMarketOfTwoEnginesStaysApartFromItsHistory(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	futures := openStore(t, "futures")
	history.now -= time.Hour.Nanoseconds()
	history.send("trade 'tradeId': 1, " + someTrade)
	spot.send("trade 'tradeId': 2, " + someTrade)
	futures.send("trade 'tradeId': 3, " + someTrade)
	const ofSpot = "select sum(trades) from bars('1d') where cluster = 'spot'"
	one, _ := commonView(t, history.entry, spot.entry)
	replies{ofSpot: "2"}.check(t, "one engine", one)
	two, _ := commonView(t, history.entry, spot.entry, futures.entry)
	replies{ofSpot: "1", "select sum(trades) from bars('1d')": "3"}.check(t, "two engines", two)
}

func TestEveryJoinFindsOneInstrumentForAnImportedTrade(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	history.now -= time.Hour.Nanoseconds()
	history.send("trade 'tradeId': 1, " + someTrade)
	must(spot.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Base: "X", Quote: "Y"}}}))
	spot.send("trade 'tradeId': 2, " + someTrade)
	want := replies{
		"select count(*) from instruments": "1",
		"select instruments.base as instruments from trades join instruments using (instrument, cluster)":              "X; X",
		"select count(*), (select count(*) from instruments) from trades join instruments using (instrument, cluster)": "refused: by instrument alone",
		"select count(*), (select count(*) from instruments) from trades join instruments using (instrument)":          "2 1",
	}
	want["select count(*) from trades t, instruments i where i.cluster = t.cluster or t.cluster = 'history'"] = "refused: without OR"
	want["select count(*) from trades t, instruments i where t.cluster = 'history' or i.cluster = t.cluster"] = "refused: without OR"
	for _, with := range []string{"i as (from instruments)", "i (instrument, cluster) as materialized (select instrument, cluster from instruments)"} {
		const joined = " from trades join i using (instrument, cluster)"
		want["with "+with+" select count(i.cluster)"+joined] = "2"
		want["with "+with+" select count(*), (select count(*) from i)"+joined] = "refused: by instrument alone"
	}
	for _, join := range []string{
		"trades join instruments using (instrument)",
		"trades join instruments using (instrument, cluster)",
		"(select *, 1 as one from trades) join (select *, 1 as one from instruments) using (one, instrument, cluster)",
		"trades t join instruments i on t.cluster is not distinct from i.cluster",
		"trades t, instruments i where (t.cluster, t.instrument) = (i.cluster, i.instrument)",
		"trades t, instruments i where t.cluster || t.instrument = i.cluster || i.instrument",
		"trades where (cluster, instrument) in (select cluster, instrument from instruments)",
		"trades t where exists (from instruments where cluster = t.cluster)",
		"trades t where (select max(instrument) from instruments where cluster = t.cluster and instrument = t.instrument) = 'A'",
		"trades t join instruments i using (instrument) where i.cluster <> 'futures' and (t.cluster = 'spot' or t.cluster = 'history')",
		"(select cluster as source from trades) join instruments on source = cluster",
		"trades t join instruments using (instrument) join trades u on u.cluster = t.cluster",
		"trades join instruments using (instrument, cluster) where instrument in (select instrument from bars('1d'))",
	} {
		want["select count(*) from "+join] = "2"
	}
	both, _ := commonView(t, history.entry, spot.entry)
	want.check(t, "a continued market", both)
}

// movedVenue returns a history and its engine, whose clocks stand at noon of 2 January 2025.
func movedVenue(t *testing.T) (history, spot *store) {
	history, spot = openStore(t, "history"), openStore(t, "spot")
	history.name = history.entry.Name // so its trades need no ids
	must(history.engine.List(t.Context(), &pb.ListRequest{Engine: history.name, Listings: []*pb.Listing{{Instrument: "A", Fields: imports.OwnVenue()}}}))
	history.now = time.Date(2025, 1, 2, 12, 0, 0, 0, time.UTC).UnixNano()
	spot.now = history.now
	return history, spot
}

const sharedTrade = "trade 'price': '5', 'quantity': '1', 'takerSide': 'SIDE_BUY', 'tradeId': "

func TestOppositeSidesAreOneTradeOnlyInTheVenuesOwnMarket(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	ownHistory, spot := movedVenue(t)
	otherHistory := openStore(t, "history")
	otherHistory.now = spot.now
	spot.send(sharedTrade+"1", sharedTrade+"2", sharedTrade+"3")
	for history, want := range map[*store]string{ownHistory: "3 1", otherHistory: "4 0"} {
		const trade = "trade 'price': '5', 'quantity': '1', 'tradeId': "
		history.send(sharedTrade+"1", trade+"2", trade+"3, 'takerSide': 'SIDE_SELL'}, 'fields': {'desk': 'x'")
		both, _ := commonView(t, history.entry, spot.entry)
		replies{"select count(*), count(fields->>'desk') filter (cluster = 'spot') from trades": want}.check(t, "opposite sides", both)
	}
}

func TestAnEnginesBustUndoesImportedSidesOnItsOwnDay(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	const imported = ", 'takerAccount': 7, 'takerFee': '2', 'makerAccount': 8, 'makerOrderId': 80, 'makerFee': '1'"
	history.send(sharedTrade+"1"+imported, sharedTrade+"2"+imported, sharedTrade+"3"+imported)
	spot.send(sharedTrade+"1, 'takerAccount': 7", sharedTrade+"2, 'takerAccount': 7", sharedTrade+"3, 'takerAccount': 7, 'takerFee': '4'")
	spot.now += (24 * time.Hour).Nanoseconds()
	spot.send("bust 'tradeId': 2, 'price': '5', 'quantity': '1'", "bust 'tradeId': 3, 'price': '5', 'quantity': '1'")
	both, _ := commonView(t, history.entry, spot.entry)
	const days = "select day(day), sum(fees)::int, sum(busted_trades) from statement(%d) group by 1 order by 1"
	replies{
		fmt.Sprintf(days, 7): "2 8 0; 3 -6 2",
		fmt.Sprintf(days, 8): "2 3 0; 3 -2 2",
		"select account, count(*), sum(fee)::int from fills group by 1 order by 1":                           "7 1 2; 8 1 1",
		"select event, day(time), sum(fee)::int from audit_trail where account = 8 group by 1, 2 order by 2": "trade 2 3; bust 3 -2",
		"select event from order_life(80)":                                        "trade; trade; trade; bust; bust",
		"select count(*), sum(maker_fee)::int from busts where maker_account = 8": "2 2",
		"select order_id, cluster from find_order(1)":                             "80 spot",
		"select sum(fees)::int from statement(8) where cluster = 'spot'":          "1",
		"select count(*) from fills where cluster = 'history'":                    "0",
	}.check(t, "a continued market", both)
}

func TestAnImportedSideCountsOnlyWhereTheEngineHasNoOtherAccount(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	for id, copies := range []struct{ imported, own string }{
		{"'takerAccount': 7, 'takerFee': '1'", "'takerAccount': 7"},
		{"'takerAccountText': 'al', 'takerFee': '2'", "'takerAccount': 7, 'takerAccountText': 'al'"},
		{"'makerAccountText': 'al', 'makerFee': '4', 'takerAccount': 9", "'takerAccount': 7"}, // the file has the roles the other way round
		{"'takerAccount': 70, 'takerFee': '8', 'takerOrderId': 1", "'takerAccount': 7"},
		{"'takerAccountText': 'bo', 'takerFee': '16', 'takerOrderId': 2", "'takerAccount': 7, 'takerAccountText': 'al'"},
		{"'takerAccountText': 'bo', 'takerFee': '32', 'takerOrderId': 3", "'takerAccount': 7"},
		{"'takerAccount': 7, 'takerFee': '64', 'takerOrderId': 4", "'takerAccountText': 'cy'"},
	} {
		history.send(fmt.Sprint(sharedTrade, id+1, ", ", copies.imported))
		spot.send(fmt.Sprint(sharedTrade, id+1, ", ", copies.own))
	}
	both, _ := commonView(t, history.entry, spot.entry)
	replies{
		"select count(*), sum(fee)::int, count(order_id) from fills where account = '7'": "6 7 0",
		"select count(*), count(fee), count(order_id) from fills where account = 'cy'":   "1 0 0",
		"select sum(fees)::int from statement('al')":                                     "7",
		"select trade_id, liquidity from fills where account = '9'":                      "3 maker",
		"select sum(fees)::int from statement(7)":                                        "7",
		"select count(*) from (from statement(70) union all from statement('bo'))":       "0",
	}.check(t, "a continued market", both)
}

func TestEveryViewHasWhatOnlyTheFileStates(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	const fee = ", 'takerFee': '0.5', 'takerFeeAsset': 'SOL'"
	history.send(sharedTrade+"1, 'takerAccountText': 'al'"+fee, sharedTrade+"2, 'takerOrderId': 20"+fee,
		sharedTrade+"3, 'takerAccountText': 'al', 'takerOrderText': 'o-3', 'makerAccountText': 'bo'"+fee+"}, 'fields': {'desk': 'x'")
	spot.send(sharedTrade+"2, 'takerAccount': 7, 'takerAccountText': 'al'", "trade 'price': '5', 'quantity': '1', 'tradeId': 3")
	both, _ := commonView(t, history.entry, spot.entry)
	replies{
		"select count(*), sum(fee)::float from fills where account = 'al' and side = 'buy'":               "3 1.5",
		"select count(*), sum(fee)::float from audit_trail where account = 'al'":                          "3 1.5",
		"select cluster, fees::float from statement(7, 'SOL') order by 1":                                 "history 0.5; spot 1",
		"select cluster, account, fee::float from (from order_life(20) union all from order_life('o-3'))": "spot 7 0.5; spot 7 0.5",
		"select cluster, fields->>'desk' from trades where maker_account = 'bo'":                          "spot x",
		"select cluster from statement('bo')":                                                             "spot",
	}.check(t, "a continued market", both)
}

func TestAnotherVenuesAccountIsNotFoundByTheEnginesName(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	spot, dump, other := openStore(t, "spot"), openStore(t, "history-dump"), openStore(t, "history-other")
	spot.send(sharedTrade + "1, 'takerAccount': 7, 'takerAccountText': 'al'")
	dump.send(sharedTrade + "2")
	other.send(sharedTrade + "3, 'takerAccount': 7")
	const byName = "select cluster from fills where account = 'al'"
	withDump, _ := commonView(t, spot.entry, dump.entry)
	replies{byName: "spot"}.check(t, "beside trades without accounts", withDump)
	withOther, _ := commonView(t, spot.entry, other.entry)
	replies{byName: "refused: Compare account_text", "select cluster from fills where account_text = 'al'": "spot"}.check(t, "beside another account 7", withOther)
}

func TestAccountsTellEqualTradesWithoutIDsApart(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	between := func(id, maker, taker int) string {
		return fmt.Sprintf("%s%d, 'makerAccount': %d, 'takerAccount': %d", sharedTrade, id, maker, taker)
	}
	history.send(between(0, 2, 3)+", 'takerFee': '1'", between(0, 2, 3)+", 'takerFee': '2'", between(0, 3, 2)+", 'takerFee': '3', 'makerFee': '4'")
	spot.send(between(1, 3, 2), between(2, 2, 3), between(3, 2, 3))
	both, _ := commonView(t, history.entry, spot.entry)
	replies{
		"select taker_account, taker_fee::int, coalesce(maker_fee::int, 0) from trades order by global_seq": "2 3 4; 3 1 0; 3 2 0",
	}.check(t, "a continued market", both)
}

func TestAMarketThatStaysApartKeepsATradeThatEqualsTheEnginesByChance(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	for _, instrument := range []string{"A", "B"} {
		history.instrument, spot.instrument = instrument, instrument
		history.now = spot.now
		history.send(sharedTrade + "0")
		spot.send(sharedTrade + "1")
	}
	both, _ := commonView(t, history.entry, spot.entry)
	replies{"select instrument, cluster from trades order by all": "A spot; B history; B spot"}.check(t, "one own market", both)
}

func TestAnImportedOrderIsFoundInTheEnginesTerms(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	must(spot.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Lot: "0.25"}}}))
	history.now -= time.Hour.Nanoseconds()
	history.send(sharedTrade + "1, 'takerAccount': 7, 'takerOrderId': 70")
	spot.send(sharedTrade + "2")
	both, _ := commonView(t, history.entry, spot.entry)
	replies{
		"select cluster, account from find_order(70)":                                                       "history 7",
		"select volume::int from order_life(70)":                                                            "4",
		"select volume::int from audit_trail where order_id = 70":                                           "4",
		"select count(*) from audit_trail join instruments using (cluster, instrument) where order_id = 70": "1",
		"select count(*) from instruments where cluster = 'history'":                                        "0",
	}.check(t, "a continued market", both)
}

func TestATradeOfOurExchangeCountsOnceBesideItsCopy(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := openOwnVenue(1)
	terms := &v.terms[2]
	for account, side := range []record.Side{record.Buy, record.Sell} {
		v.Submit(v.tick(), &core.NewOrder{Instrument: terms.Symbol, Account: uint64(account + 1), Side: side, Offset: record.Open, Price: middleOf(terms), Volume: 2})
	}
	shards := laketest.StartShards(t, 1)
	shards.Store(t, v.memory.Records())
	own := clusters.Cluster{Name: "own", Lake: exported(t, shards, t.TempDir()).Root()}
	alone, _ := commonView(t, own)
	traded := firstText(t.Context(), alone, nil, `select concat('"tradeId": ', trade_id, ', "price": "', price, '"') from trades`)

	history := openStore(t, "history")
	history.now, history.instrument = v.now.UnixNano(), terms.Symbol.String()
	history.send("trade 'quantity': '2', "+traded, "trade 'quantity': '3', "+traded)
	both, _ := commonView(t, history.entry, own)
	replies{"select cluster, quantity::int from trades order by 1": "history 3; own 2"}.check(t, "our exchange", both)
}

func TestAFinerTimeTellsEqualTradesOfOneSecondApart(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := movedVenue(t)
	second := history.now
	for _, after := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond} {
		history.now = second + after.Nanoseconds()
		history.send(sharedTrade + "0")
	}
	for id, after := range []time.Duration{600400 * time.Microsecond, 900 * time.Millisecond} {
		spot.now = second + after.Nanoseconds()
		spot.send(fmt.Sprint(sharedTrade, id+1))
	}
	both, _ := commonView(t, history.entry, spot.entry)
	replies{"select cluster, millisecond(time) from trades order by time": "history 100; spot 600; spot 900"}.check(t, "without ids", both)
}

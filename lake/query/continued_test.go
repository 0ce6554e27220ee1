//go:build linux

package query

import (
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/imports"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

func TestAMarketOfTwoEnginesStaysApartFromItsHistory(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot, futures := openStore(t, "history"), openStore(t, "spot"), openStore(t, "futures")
	must(history.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Fields: imports.OwnVenue()}}}))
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
	history, spot := openStore(t, "history"), openStore(t, "spot")
	must(history.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Fields: imports.OwnVenue()}}}))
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

func TestAnImportedFeeCountsOnlyForItsOwnAccountAndAStandingTrade(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	history, spot := openStore(t, "history"), openStore(t, "spot")
	must(history.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Fields: imports.OwnVenue()}}}))
	const trade = "trade 'price': '5', 'quantity': '1', 'takerSide': 'SIDE_BUY', 'tradeId': "
	history.send(trade+"1, 'takerAccount': 7, 'takerFee': '1'", trade+"2, 'takerAccount': 7, 'takerFee': '2'", trade+"3, 'takerAccount': 70, 'takerFee': '4'")
	spot.send(trade+"1, 'takerAccount': 7", trade+"2, 'takerAccount': 7", trade+"3, 'takerAccount': 7", "bust 'tradeId': 2, 'price': '5', 'quantity': '1'")
	both, _ := commonView(t, history.entry, spot.entry)
	replies{
		"select sum(fees)::int from statement(7)":                     "1",
		"select count(*), sum(fee)::int from fills where account = 7": "2 1",
	}.check(t, "a continued market", both)
}

package query

import (
	"testing"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/oldlake"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// Each of 14 days has a trade, with the day's number as its id and volume. Every other file is not finished.
func TestAScanFindsTheFilesThatAStatementHasNotListed(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	m := openMarket(t)
	for day := range 14 {
		trade := tradeOf(uint64(day+1), int64(day+1))
		trade.TakerAccountText = "ann"
		m.publish(24*day, trade)
		if day%2 == 1 {
			m.export()
		}
	}
	m.publish(400, ch.Bust(tradeOf(3, 3)))
	m.export()
	oldlake.Unfinish(t, m.lake, func(f warehouse.File) bool { return f.Day%2 == 0 }, tables.Trades)
	for _, listed := range []int{0, 3, chosenFilesMax} {
		c := connectTo(t, Config{Lake: m.lake})
		c.engine.chosenFilesMax = listed
		expect(t, c, map[string]string{
			"select count(*), sum(volume), count(taker_account) from trades":                          "13 102 13",
			"select count(*), sum(volume), count(taker_account_text) from stored.trades":              "14 105 14",
			"select sum(volume) from trades where time < '2020-03-10'":                                "42",
			"select trade_id from trades order by time desc limit 2":                                  "14; 13",
			"select trade_id from trades where taker_account = 'ann' order by time limit 2":           "1; 2",
			"select count(*) from trades a join trades b using (trade_id) where a.trade_id in (2, 9)": "2",
		})
	}
}

// The file's bounds of the column base are those of the other instrument, until the exporter has finished it again.
func TestALateBaseIsFoundAlthoughTheFilesBoundsLackIt(t *testing.T) {
	t.Parallel()
	m := openMarket(t)
	other := tradeOf(2, 1)
	other.Instrument = "Z"
	must(0, m.w.ListPairs(t.Context(), ch.Pair{Instrument: "Z", Tick: ch.MustDecimal("5"), Base: "ZZZ"}))
	m.publish(0, tradeOf(1, 1), other)
	m.export()
	must(0, m.w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5"), Base: "AAA"}))
	must(export.New(export.Config{Client: m.shards, Lake: m.lake}).Export(t.Context()))
	expect(t, connectTo(t, Config{Lake: m.lake}), map[string]string{"select trade_id from trades where base = 'AAA'": "1"})
}

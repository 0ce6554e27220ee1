package query

import (
	"fmt"
	"os"
	"strings"
	"testing"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

func TestATradesTextsAreInItsRow(t *testing.T) {
	long.Scenario(t)
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: currency, MinorUnit: ch.MustDecimal("0.01")}))
	defer w.Close()
	must(0, w.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: ch.MustDecimal("5")}))
	shards := must(client.New(must((&mapfile.File{Path: w.Shards()}).Read()), client.Options{}))
	defer shards.Close()
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	const perFile = 200
	common := strings.Repeat("x", 60) // more than a piece
	for id := uint64(1); id <= 3*perFile; id++ {
		trade := ch.Trade{Instrument: "A", ID: id, IDText: fmt.Sprint("t", id), MakerOrderText: fmt.Sprint(common, id), Price: ch.MustDecimal("5"), Volume: 1, TakerSide: ch.Buy}
		trade.MakerAccountText = fmt.Sprint("a", id%10)
		if must(0, w.Publish(id, trade)); id%perFile == 0 {
			must(0, w.WaitDurable(t.Context()))
			must(export.New(export.Config{Client: shards, Lake: lake}).Once(t.Context()))
		}
	}
	c := connectTo(t, Config{Lake: lake})
	for query, want := range map[string]string{
		"select trade_id from trades where trade_text = 't7'":                                                          "7",
		"select trade_id from trades t where (t.trade_text = 't7' or maker_order_id = '" + common + "450') order by 1": "7; 450",
		"select count(*) from trades where maker_order_id = '" + common[:54] + "' or trade_text = ''":                  "0",
		"select trade_id, maker_order_id[61:] from trades where trade_text in ('t599', 't2', 'none')":                  "2 2; 599 599",
		"select count(distinct trade_text), max(trade_text) from trades where maker_account = 'a3'":                    "60 t93",
		"select count(*) from trades where not (trade_text = 't7' or false)":                                           "599",
		"with trades as (select 't7' trade_text, 0 global_seq) select count(*) from trades where trade_text = 't7'":    "1",
	} {
		if got := answer(t, c, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	if got := answer(t, c, "select trade_id from trades where trade_text = ? and volume = ?", "t401", "1"); got != "401" {
		t.Errorf("with parameters: %q", got)
	}
	for _, details := range must(lake.Files(t.Context(), tables.PackedTexts)) {
		path, _ := warehouse.LocalPath(details.Path)
		must(0, os.Remove(path))
	}
	if got := answer(t, connectTo(t, Config{Lake: lake}), "select trade_text from trades where trade_id = 500"); got != "t500" {
		t.Errorf("without the rows of the details: %q", got)
	}
}

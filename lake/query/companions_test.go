package query

import (
	"fmt"
	"os"
	"strings"
	"testing"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

func TestAQueryReadsOnlyTheTextsOfItsRows(t *testing.T) {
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
		"select trade_id from trades where trade_text = 't7'":                                                            "7",
		"select trade_id from trades t where (t.trade_text = 't7' or maker_order_text = '" + common + "450') order by 1": "7; 450",
		"select count(*) from trades where maker_order_text = '" + common[:54] + "' or trade_text = ''":                  "0",
		"select trade_id, maker_order_text[61:] from trades where trade_text in ('t599', 't2', 'none')":                  "2 2; 599 599",
		"select count(distinct trade_text), max(trade_text) from trades where maker_account_text = 'a3'":                 "60 t93",
		"select count(*) from trades where not (trade_text = 't7' or false)":                                             "599",
		"with trades as (select 't7' trade_text, 0 global_seq) select count(*) from trades where trade_text = 't7'":      "1",
	} {
		if got := answer(t, c, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	if got := answer(t, c, "select trade_id from trades where trade_text = ? and volume = ?", "t401", "1"); got != "401" {
		t.Errorf("with parameters: %q", got)
	}
	var last warehouse.File
	for _, f := range must(lake.Files(t.Context(), tables.OrderNames)) {
		if f.First > last.First {
			last = f
		}
	}
	path, _ := warehouse.LocalPath(last.Path)
	content := must(os.ReadFile(path))
	clear(content[4:1000]) // pages, not the footer
	must(0, os.WriteFile(path, content, 0o600))
	if got := answer(t, c, "select trade_text from trades where trade_id = 7"); got != "t7" {
		t.Errorf("beside a damaged file of texts: %q", got)
	}
	if _, err := openEngine(t, Config{Lake: lake}).Query(t.Context(), "select trade_text from trades where trade_id = 500"); !strings.Contains(fmt.Sprint(err), "table order_names can not be read") {
		t.Errorf("a text in the damaged file: %v", err)
	}
}

func TestOnlyCertainComparisonsSearchForAText(t *testing.T) {
	w := window{engine: new(Engine), seen: []*cut{{of: new(cluster), facts: &facts{foreign: true, notes: true}}}}
	for query, searches := range map[string]int{
		`from trades where trade_text = 'a' limit 1`:                                              1,
		`select * from "orders" as o where (o."order_text" = $1::text) and account_text = 'b'`:    2,
		`from trades where volume between 1 and 2 and trade_text = 'a'`:                           1,
		`from trades where true between false and trade_text = 'a'`:                               0,
		`from trades where (trade_text = 'a') is null`:                                            0,
		`from trades where trade_text = 'a' collate nocase`:                                       0,
		`from trades where case when true and trade_text = 'a' and true then false else true end`: 0,
		`from trades where (select true and trade_text = 'a' from busts)`:                         0,
		`from trades t(trade_text) where trade_text = 'a'`:                                        0,
		`from trades t where exists (from busts where t.trade_text = 'a')`:                        0,
		`from trades where exists (from orders where trade_text = 'a')`:                           0,
		`from trades where trade_text = 'a' or volume = 1`:                                        0,
		`from trades where trade_text in ('a', $1)`:                                               2,
		`from trades where trade_text in ('a', instrument)`:                                       0,
		`from (select global_seq, order_text trade_text from trades) where trade_text = 'a'`:      0,
		`with "Trades" as (from orders) from trades where trade_text = 'a'`:                       0,
		`from audit_trail where order_text = 'a'`:                                                 0,
	} {
		if got := sqltext.Join(w.searchTexts(sqltext.Tokens(query))); strings.Count(got, "internal_may_have") != searches {
			t.Errorf("%s: want %d searches", got, searches)
		}
	}
}

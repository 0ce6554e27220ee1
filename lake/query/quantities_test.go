//go:build linux

package query

import (
	"strings"
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ownEngine is a writer with a lake.
type ownEngine struct {
	*ch.Writer
	t *testing.T
	Config
}

func newOwnEngine(t *testing.T) *ownEngine {
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20, Currency: "USD"}))
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	t.Cleanup(func() {
		shards.Close()
		w.Close()
	})
	return &ownEngine{w, t, Config{Client: shards, Lake: must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))}}
}

func (e *ownEngine) publish(entries ...ch.Entry) {
	must(0, e.Publish(e.Sequence()+1, entries...))
	must(0, e.WaitDurable(e.t.Context()))
}

func (e *ownEngine) exporter() *export.Exporter {
	return export.New(export.Config{Client: e.Client, Lake: e.Lake})
}

func statedTrade(instrument string, id uint64, price, quantity string) ch.Trade {
	return ch.Trade{Instrument: instrument, ID: id, Price: ch.MustDecimal(price), Quantity: ch.MustDecimal(quantity), TakerSide: ch.Buy}
}

func TestALateLotChangesNoStatedQuantity(t *testing.T) {
	long.Scenario(t)
	e, one := newOwnEngine(t), ch.MustDecimal("1")
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: one}))
	e.publish(ch.Trade{Instrument: "A", ID: 1, Price: one, Volume: 4}, statedTrade("A", 2, "1", "4"))
	must(e.exporter().Export(t.Context()))
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: one, Base: "A", Quote: "USD", Lot: ch.MustDecimal("0.25")}))
	e.publish(statedTrade("A", 3, "1", "4"))
	answers := map[string]string{
		"select trade_id, quantity, volume, base from trades order by 1": "1 1.00 4 A; 2 4.00 16 A; 3 4.00 16 A",
		"select trade_id from stored.trades where volume is null":        "2",
		"select quantity, volume from bars('1000 years')":                "9.00 36",
	}
	expect(t, connectTo(t, e.Config), answers)
	must(e.exporter().Once(t.Context()))
	expect(t, connectTo(t, Config{Lake: e.Lake}), answers)
}

// Prices and quantities have as many decimals as some value needs, so that their products fit into 38 digits.
func TestDecimalsGrowWithTheValues(t *testing.T) {
	long.Scenario(t)
	e := newOwnEngine(t)
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: "A", Tick: ch.MustDecimal("0.5")}))
	e.publish(ch.Trade{Instrument: "A", ID: 1, Price: ch.MustDecimal("1.5"), Volume: 2, Fields: ch.FieldsOf(map[string]string{"tier": "vip"})})
	c := connectTo(t, e.Config)
	const first = "select price, quantity, fields->>'tier' from trades where trade_id = 1"
	expect(t, c, map[string]string{first: "1.5 2.000000000000 vip"})
	large := strings.Repeat("9", 18)
	e.publish(statedTrade("A", 2, large, "1000000"))
	must(e.exporter().Once(t.Context()))
	e.publish(statedTrade("B", 3, "0.000000000003", "0.5"), statedTrade("B", 4, "0.000000000006", "1"))
	answers := map[string]string{
		first: "1.500000000000 2.0 vip",
		"select price * quantity from trades where trade_id = 2":              large + "000000.0000000000000",
		"select low, vwap, quantity from daily_bars() where instrument = 'B'": "0.000000000003 5e-12 1.5",
	}
	expect(t, c, answers)
	must(e.exporter().Once(t.Context()))
	expect(t, connectTo(t, Config{Lake: e.Lake}), answers)
}

func TestAStatementNeedsNoLotForAQuantity(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	e := newOwnEngine(t)
	buy := func(instrument string, id uint64, quantity string) ch.Trade {
		trade := statedTrade(instrument, id, "2000.125", quantity)
		trade.TakerAccount = 7
		return trade
	}
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: "ETH-USD", Base: "ETH", Quote: "USD"}))
	e.publish(ch.Account{ID: 7, Participant: "p"}, ch.Deposit{Account: 7, Amount: ch.MustDecimal("1000")}, ch.Balance{Account: 7, Asset: "ETH"})
	e.publish(buy("ETH-USD", 1, "0.2"), buy("ETH-USD", 1, "0.1"), ch.Bust(buy("ETH-USD", 1, "0.2")))
	c := connectTo(t, e.Config)
	const sums = "select sum(exchanged)::float8, arg_max(closing, day)::float8, sum(busted_trades) from statement(7)"
	expect(t, c, map[string]string{sums: "-200.0125 799.9875 1", "select quantity from trades": "0.1"})

	e.publish(statedTrade("LATE", 2, "1", "1"))
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: "LATE", Base: "ETH", Quote: "USD"}))
	e.publish(buy("LATE", 3, "0.1"))
	expect(t, c, map[string]string{sums: "-400.025 599.975 1"})

	const last = "select exchanged is null, closing::float8 from statement(7) order by day desc nulls first limit 1"
	e.publish(buy("UNKNOWN", 4, "0.1"))
	expect(t, c, map[string]string{last: "true"})
	e.publish(ch.Settlement{Instrument: "UNKNOWN", Day: 20260102, Price: ch.MustDecimal("1")})
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: "UNKNOWN", Base: "ETH", Quote: "USD"}))
	e.publish(ch.Deposit{Account: 7, Amount: ch.MustDecimal("1")})
	expect(t, c, map[string]string{last: "false 400.9625", "select closing is null from statement(7) where day = '2026-01-02'": "true"})
}

func TestJSONInDataIsFound(t *testing.T) {
	t.Parallel()
	const rows = ` from (values (1, '{"a": true}'::blob), (2, '{"a": false}'::blob), (3, '\xFF'::blob), (4, null)) t(n, data)`
	answers := map[string]string{
		`select json_extract_string('{"a": [7]}', '$.a[0]'), '[7]'::json->>0, {'a': 7}->>'a'`:                             "7 7 7",
		"select d->>'a' from (select max(data) filter (n = 1) d" + rows + ")":                                             "true",
		"select json_keys(data)[1], json_type(t.data, 'a'), json_contains(data, '{\"a\": true}')" + rows + " where n = 1": "a BOOLEAN true",
		"select key" + rows + ", json_each(data) where n = 2":                                                             "a",
		"select n from (select n, d as e from (select n, data d" + rows + ")) where (e->'a') = 'true'":                    "1",
		"select json from (select data as json" + rows + " where n = 1)":                                                  `{\x22a\x22: true}`,
	}
	for _, value := range []string{"data->>'a'", "(t.data->'a')", "data::json->>'a'", "cast(t.data as json)->>'a'", "json_extract(data, 'a')", "json_extract_string(data, '$.a')"} {
		answers["select n"+rows+" where n > 0 and "+value+" = 'true'"] = "1"
	}
	expect(t, connect(t), answers)
}

func TestTheCommonViewUnitesQuantitiesAndVolumes(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	_, _, inLots := tradingCluster(t, "lots", "USD", "0.01", 7)
	w, _, stated := tradingCluster(t, "stated", "USD", "0.1", 7)
	trade, fields := statedTrade("A", 4, "0.00005", "0.25"), ch.FieldsOf(map[string]string{"tier": "vip"})
	trade.Fields = fields
	order := ch.Order{Instrument: "A", ID: 1, Side: ch.Sell, Price: trade.Price, Quantity: trade.Quantity}
	must(0, w.Publish(4, trade, order, ch.Other{Kind: "recall", Instrument: "A"}, ch.Rejection{Cause: "late", Fields: fields}))
	must(0, w.WaitDurable(t.Context()))
	c, _ := commonView(t, inLots, stated)
	expect(t, c, map[string]string{
		"select cluster, min(price), sum(quantity), sum(volume) from trades group by 1 order by 1": "lots 0.01000 3.000000000000 3.00; stated 0.00005 3.250000000000 3.25",
		"select cluster, sum(quantity)::float8 from daily_bars() group by 1 order by 1":            "lots 3; stated 3.25",
		"select cluster, price, quantity::float8, volume from book_at('A', now())":                 "stated 0.00005 0.25 0.25",
		"select cluster, remaining_quantity::float8 from order_life(1)":                            "stated 0.25",
		"select cluster, kind, instrument from other_events":                                       "stated recall A",
		"select distinct event from audit_trail where fields->>'tier' = 'vip' order by 1":          "rejection; trade",
	})
	if got := answer(t, c, "select trade_id from trades where fields->>? = ?", "tier", "vip"); got != "4" {
		t.Errorf("with parameters: %q", got)
	}
}

func TestALongNameIsFoundBehindItsListingsFields(t *testing.T) {
	long.Scenario(t)
	const name = "BTC-27DEC24-100000-C"
	e := newOwnEngine(t)
	must(0, e.ListPairs(t.Context(), ch.Pair{Instrument: name, Fields: ch.FieldsOf(map[string]string{"terms": strings.Repeat("x", 4000)})}))
	e.publish(statedTrade(name, 1, "1", "1"))
	symbol := must(record.PublishedSymbol(name))
	wait.Limit(time.Minute).Until(t, "the shard has all", func() bool { return e.Stats().Delivered == e.Stats().Published })
	if got := must(history.Follow(e.Client, 0).Scale(t.Context(), symbol)); got != got.Named(name) {
		t.Errorf("the scale is %+v", got)
	}
}

// The cluster's currency is USD, and the venue trades in USDT.
func TestEachAssetHasAStatement(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	d := ch.MustDecimal
	m := openMarch(t, ch.Pair{Instrument: "ETH-USDT", Base: "ETH", Quote: "USDT"}, ch.Pair{Instrument: "BTC-USD", Base: "BTC", Quote: "USD"})
	buy := func(instrument string, id uint64, feeAsset string) ch.Trade {
		trade := statedTrade(instrument, id, "2500", "0.2")
		trade.TakerAccountText, trade.TakerFee, trade.TakerFeeAsset = "desk-1", d("0.01"), feeAsset
		return trade
	}
	m.publish(1, 9, ch.Account{IDText: "desk-1", Participant: "p"}, ch.Deposit{AccountText: "desk-1", Asset: "USDT", Amount: d("1000")}, ch.Balance{AccountText: "desk-1", Asset: "ETH", Total: d("0")})
	m.publish(1, 10, buy("ETH-USDT", 1, "ETH"))
	m.publish(2, 9, buy("BTC-USD", 2, ""))
	m.publish(3, 9, buy("ETH-USDT", 3, "USDT"), buy("ETH-USDT", 4, "ETH"), ch.Bust(buy("ETH-USDT", 4, "ETH")), ch.Balance{AccountText: "desk-1", Asset: "ETH", Total: d("0.4")})
	c := connectTo(t, Config{Client: m.shards})
	const days = "select day(day), columns('opening|deposits|exchanged|fees|closing|unexplained')::float8, busted_trades from "
	const inETH = "1 0 0 0.2 0.01 0.19 0 0; 3 0.19 0 0.2 0 0.4 0.01 1"
	expect(t, c, map[string]string{
		days + "statement('desk-1', 'USDT')": "1 0 1000 -500 0 500 0 0; 3 500 0 -500 0.01 -0.01 0 1",
		days + "statement('desk-1', 'SOL')":  "",
		days + "(select s.* from (select distinct account, fee_asset from fills) f, statement(account, fee_asset) s where fee_asset = 'ETH') order by 1": inETH,
	})
	if got := answer(t, c, days+"statement($1, $2)", "desk-1", "ETH"); got != inETH {
		t.Errorf("with parameters: got %s, want %s", got, inETH)
	}
}

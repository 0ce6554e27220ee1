package query

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

func exported(t testing.TB, shards *laketest.Shards, location string) *warehouse.Lake {
	t.Helper()
	l, err := warehouse.Open(t.Context(), location, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := export.New(export.Config{Client: shards.Client, Lake: l, Log: slog.New(slog.DiscardHandler)}).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	return l
}

func connectTo(t testing.TB, config Config) *Conn {
	t.Helper()
	c, err := openEngine(t, config).engine.Connect()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// answer returns the rows of a query as one text, without nulls.
func answer(t testing.TB, c *Conn, query string, args ...string) string {
	t.Helper()
	r := run(t, t.Context(), c, "select concat_ws(' ', *columns(*)) from ("+query+")", args...)
	defer r.Close()
	var rows []string
	for {
		vectors, n, err := r.Next()
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		if n == 0 {
			return strings.Join(rows, "; ")
		}
		for i := range n {
			rows = append(rows, string(vectors[0].Bytes(i)))
		}
	}
}

// checkAnswers asks the shards, and a lake that is made of them.
func checkAnswers(t *testing.T, records []record.Record, answers map[string]string) {
	t.Helper()
	shards := laketest.StartShards(t, 1)
	early := connectTo(t, Config{Client: shards.Client})
	answer(t, early, "from orders") // the records will change the types of columns
	shards.Store(t, records)
	for from, c := range map[string]*Conn{"shards": early, "lake": connectTo(t, Config{Lake: exported(t, shards, t.TempDir())})} {
		for query, want := range answers {
			if got := answer(t, c, query); got != want {
				t.Errorf("%s: %s:\n got %s\nwant %s", from, query, got, want)
			}
		}
	}
}

func TestIDsAndTradingDays(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	const seller = math.MaxUint64 - 1
	records := laketest.Nights(t, 2, seller)
	for i := range records {
		if r := &records[i]; r.Type == record.TypeOrderInsert {
			if text, ok := map[uint64]string{3: "007", 5: "7"}[r.OrderInsert().OrderID]; ok {
				r.OrderInsert().ClientOrderID, _ = clientid.Of(text)
			}
		}
	}
	number, _ := clientid.Of("ORD-1")
	shown, account := fmt.Sprint(number), fmt.Sprint(uint64(seller))
	checkAnswers(t, records, map[string]string{
		"select client_order_id from orders where order_id < 6 order by order_id":                                  "ORD-1; a long name, 1; 007; a long name, 2; 7",
		"select event from order_events where client_order_id = 'ORD-1' order by global_seq":                       "order; cancel",
		"select order_id from orders where client_order_id in ('007', 7) order by 1":                               "3; 5",
		"select client_order_id from stored.order_events where client_order_id = client_id('ORD-1')":               shown + "; " + shown,
		"select distinct order_id from stored.order_events where client_order_id = " + shown:                       "1",
		"select order_id, event, remaining from order_life('ORD-1')":                                               "1 order 2; 1 trade 1; 1 cancel 0",
		"select distinct order_id from order_life(" + shown + ")":                                                  "1",
		"select distinct order_id from order_life('007')":                                                          "3",
		"select order_id, account from find_order('a long name, 2')":                                               "4 " + account,
		"select order_id, id_kind from find_order('7')":                                                            "5 client_order_id; 7 order_id",
		"select order_id, id_kind from find_order(4)":                                                              "4 order_id; 7 trade_id; 8 trade_id",
		"select order_id, id_kind from stored.trades t, find_order('IF2501-' || t.seq || '-t') where trade_id = 1": "2 exec_id",
		"select max(reference) from asset_entries":                                                                 account,
		"select count(*) from statement(" + account + ")":                                                          "3",

		"select trade_id, trading_day from trades order by 1":                  "1 2026-12-01; 2 2026-12-02; 3 2026-12-02; 4",
		"select trading_day, open, close from daily_bars()":                    "2026-12-01 3901.0 3901.0; 2026-12-02 3902.0 3903.0; 3904.0 3904.0",
		"select trading_day, open from daily_bars('Asia/Shanghai', '21:00')":   "2026-12-01 3901.0; 2026-12-02 3902.0; 2026-12-03 3904.0",
		"select time, trades from bars('1d', time_zone := 'America/New_York')": "2026-11-30 05:00:00+00 1; 2026-12-01 05:00:00+00 2; 2026-12-02 05:00:00+00 1",
	})
}

func TestAClientsTextIsNotTakenForANumber(t *testing.T) {
	long.Scenario(t)
	shards := laketest.StartShards(t, 1)
	c := connectTo(t, Config{Client: shards.Client})
	check := func(table string) {
		const refused = "refused: not a plain number"
		count := "select count(*) from " + table + " where client_order_id "
		replies{count + "= '007'": refused, count + "in ('7', '1e3')": refused, count + "= '7'": "0", count + "= client_id('007')": "0"}.check(t, table, c)
	}
	check("orders")
	replies{"from orders where client_order_id = 'abc'": "refused: not a plain number"}.check(t, "without texts", c)
	shards.Store(t, laketest.Nights(t, 1, 2))
	check("stored.order_events")
	replies{"from order_events where client_order_id = 'a long name, 1'": "refused: order_life"}.check(t, "with long texts", c)
}

func TestTinyPricesAndReducingOrders(t *testing.T) {
	long.Scenario(t)
	records := laketest.Nights(t, 1, 2)
	for i := range records {
		switch r := &records[i]; r.Type {
		case record.TypeInstrumentListed:
			r.InstrumentListed().TickSize, r.InstrumentListed().Decimals = 1, 8
		case record.TypeTradeExecuted:
			r.TradeExecuted().Price, r.TradeExecuted().TakerOffset = int64(r.TradeExecuted().TradeID), record.Reduce
		case record.TypeOrderInsert:
			r.OrderInsert().Offset = []record.Offset{record.Net, record.Reduce, record.Open, record.ClosePosition}[r.OrderInsert().OrderID-1]
		case record.TypeOrderCancel:
			r.OrderCancel().Reason = record.CancelReduceOnly
		case record.TypeDeposit:
			r.Type, r.Body = record.TypeParticipantState, [record.BodySize]byte{}
			r.Countdown().Account, r.Countdown().Key, r.Countdown().Millis = 1, 9, 5000
		}
	}
	checkAnswers(t, records, map[string]string{
		"select low, high, vwap from bars('1d')":                                    "0.00000001 0.00000002 1.5e-08",
		"select order_id, position_effect from orders where reduce_only order by 1": "2 reduce; 4 close-position",
		"select distinct taker_position_effect from trades":                         "reduce",
		"select reason from order_events where event = 'cancel'":                    "reduce-only",
		"select distinct account, instrument, key, timeout_millis from countdowns":  "1 9 5000",
	})
}

// A countdown stores only the symbol of its instrument. The restarted exporter has not seen the listing.
func TestLongNamesOfOurExchange(t *testing.T) {
	long.Scenario(t)
	const name = "IF-2025-01-A-LONG-NAME"
	symbol, _ := record.InstrumentSymbol(name)
	var records []record.Record
	seq := uint64(0)
	add := func(r record.Record) {
		if r.GlobalSeq = uint64(len(records) + 1); r.Instrument.String() == "IF2501" {
			seq++
			r.Instrument, r.Seq = symbol, seq
		}
		records = append(records, r)
	}
	for _, r := range laketest.Nights(t, 1, 2) {
		if r.Type == record.TypeDeposit {
			r.Type, r.Body = record.TypeParticipantState, [record.BodySize]byte{}
			r.Countdown().Account, r.Countdown().Key, r.Countdown().Scope = 1, 9, symbol
		}
		if add(r); r.Type == record.TypeInstrumentListed {
			*r.Note() = record.NameNotes(name)[0]
			r.Header = record.Header{Version: record.Version, Type: record.TypeOrderNamed, Flags: record.FlagLast, Time: records[0].Time, Instrument: record.MustSymbol("IF2501")}
			add(r)
		}
	}
	shards, dir := laketest.StartShardsWith(t, 1, symbol.String()), t.TempDir()
	for _, part := range laketest.Parts(records, 2) {
		shards.Store(t, part)
		exported(t, shards, dir)
	}
	got := answer(t, connectTo(t, Config{Lake: exported(t, shards, dir)}), "select distinct instrument, event = 'act' from audit_trail where instrument is not null or event = 'act'")
	if want := name + " false"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStoredValuesAreConverted(t *testing.T) {
	conn, c := connect(t), &cut{facts: newFacts(), money: map[*tables.Table]int{tables.OrderEvents: 2}}
	c.facts.numbered, c.facts.quotes = true, map[string]asset{"ETHBTC": {"BTC", 8}, "BTCJPY": {"JPY", 0}}
	long, _ := record.InstrumentSymbol("ETH-BTC-27DEC24-SPOT")
	c.facts.quotes[long.String()] = asset{"BTC", 8}
	const rows = ` from (values ('ETHBTC', '6', '17', 1.23, 'amend', null), ('BTCJPY', '7', '18', 1.23, 'amend', true), ('IF2501', 'open', 'user', 1.23, 'insert', null),
		('ETH-BTC-27DEC24-SPOT', 'net', 'user', 1.23, 'insert', null)) t(instrument, position_effect, reason, frozen_fee, event, kept_priority)`
	for column, want := range map[string]string{
		"position_effect": "reduce; close-position; open; net", "reason": "reduce-only; countdown; user; user",
		"frozen_fee": "0.00000123; 123.00000000; 1.23000000; 0.00000123", "kept_priority": "false; true; ; ",
	} {
		if got := answer(t, conn, "select "+c.shownAs(tables.OrderEvents, column, false)+rows); got != want {
			t.Errorf("%s: %s, want %s", column, got, want)
		}
	}
}

//go:build linux

package query

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/oldlake"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// store is a writer with its shards and its lake.
type store struct {
	t          *testing.T
	engine     pb.SidecarServer
	sequence   uint64
	name       string // of the engine; empty for none
	instrument string // of its events
	now        int64  // the time of what it sends; 0 for the present
	entry      clusters.Cluster
	shards     *client.Client
	lake       *warehouse.Lake
}

func openStore(t *testing.T, name string) *store {
	w := must(writer.Open(t.Context(), writer.Options{Dir: t.TempDir(), BacklogBytes: 35 << 20}))
	t.Cleanup(func() { w.Close() })
	s := &store{t: t, instrument: "A", engine: sidecar.Publisher(w), entry: clusters.Cluster{Name: name, Shards: w.Shards(), Lake: t.TempDir()}}
	s.shards, s.lake = must(client.New(must(client.LoadMap(w.Shards())), client.Options{})), must(warehouse.Open(t.Context(), s.entry.Lake, warehouse.Options{}))
	t.Cleanup(func() { s.shards.Close() })
	return s
}

// send publishes each event as a transaction. An event is its type, and the members of its body in JSON with single quotes.
func (s *store) send(events ...string) {
	s.t.Helper()
	request := &pb.PublishRequest{Engine: s.name, Durable: true}
	for _, text := range events {
		kind, body, _ := strings.Cut(strings.ReplaceAll(text, "'", `"`), " ")
		instrument := `"instrument": "` + s.instrument + `", `
		if strings.Contains("deposit withdrawal balance accountOpened", kind) {
			instrument = ""
		}
		event := new(pb.Event)
		must(0, protojson.Unmarshal(fmt.Appendf(nil, `{%s"%s": {%s}}`, instrument, kind, body), event))
		s.sequence++
		request.Transactions = append(request.Transactions, &pb.Transaction{Sequence: s.sequence, Time: s.now, Events: []*pb.Event{event}})
	}
	must(s.engine.Publish(s.t.Context(), request))
}

func (s *store) export() {
	must(export.New(export.Config{Client: s.shards, Lake: s.lake}).Once(s.t.Context()))
}

// replies holds the rows of some queries, or after "refused: " a part of the error.
type replies map[string]string

// everywhere checks the answers from the shards. A lake, and one whose rows are not finished, must give the same views over the same events.
func (s *store) everywhere(want replies) {
	s.t.Helper()
	live := connectTo(s.t, Config{Client: s.shards})
	want.check(s.t, "shards", live)
	wantShape, wantEvents := s.shown(live)
	compare := func(source string) {
		if gotShape, gotEvents := s.shown(connectTo(s.t, Config{Lake: s.lake})); gotShape != wantShape || gotEvents != wantEvents {
			s.t.Errorf("%s:\n got %+v %s\nwant %+v %s", source, gotShape, gotEvents, wantShape, wantEvents)
		}
	}
	s.export()
	compare("lake")
	oldlake.Unfinish(s.t, s.lake, nil, tables.All...)
	compare("unfinished lake")
}

// shown returns the audit trail, and the shape without the parts that only spare work.
func (s *store) shown(c *Conn) (shape, string) {
	events := must(outcome(s.t, c, "from audit_trail"))
	views := c.seen[0].shape()
	views.lacksID, views.lacksText, views.WideLots, views.WideTurnover = 0, 0, false, false
	return views, events
}

func (want replies) check(t *testing.T, source string, c *Conn) {
	t.Helper()
	for query, rows := range want {
		reason, isRefused := strings.CutPrefix(rows, "refused: ")
		got := firstText(t.Context(), c, nil, "select coalesce(string_agg(concat_ws(' ', *columns(*)), '; '), '') from ("+query+")")
		hasReason := isRefused && strings.Contains(got, reason)
		if got != rows && !hasReason {
			t.Errorf("%s: %s:\n got %s\nwant %s", source, query, got, rows)
		}
	}
}

const someTrade = "'price': '10', 'quantity': '10', 'takerSide': 'SIDE_BUY'"

func TestPublicHasWhatWasSent(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	s.send(
		"accountOpened 'accountText': 'alice', 'participant': 'firm'",
		"order 'orderText': 'o-1', 'clientOrderText': 'my-first-order', 'accountText': 'alice', 'side': 'SIDE_BUY', 'price': '100', 'quantity': '5'",
		"trade 'tradeText': 't-1', 'price': '100', 'quantity': '2', 'takerSide': 'SIDE_SELL', 'makerOrderText': 'o-1', 'makerAccountText': 'alice', 'makerFee': '0.002', 'makerFeeAsset': 'BTC'",
		"withdrawal 'accountText': 'alice', 'asset': 'BTC', 'amount': '1', 'referenceText': 'w-1'",
		"balance 'accountText': 'alice', 'asset': 'BTC', 'total': '2'",
		"balance 'accountText': 'bob', 'asset': 'BTC', 'total': '0'",
	)
	s.everywhere(replies{
		"select trade_id, maker_account, maker_fee::float8, maker_fee_asset from trades":                                          "t-1 alice 0.002 BTC",
		"select taker_account, taker_order_id, taker_fee, taker_fee_asset, maker_position_effect, volume from trades":             "",
		"select sum(f.quantity) from orders o join fills f using (order_id, account)":                                             "2",
		"select order_id, client_order_id, remaining_quantity from orders_at() where account = 'alice'":                           "o-1 my-first-order 3",
		"select account, balance::float8 from assets_at()":                                                                        "alice 2; bob 0",
		"select event, reference from asset_entries where account = 'alice'":                                                      "withdrawal w-1; balance",
		"select account, participant from accounts":                                                                               "alice firm",
		"select event, order_id, fee::float8, fee_asset from order_life('o-1')":                                                   "order o-1; trade o-1 0.002 BTC",
		"select order_id, account from find_order('t-1')":                                                                         "o-1 alice",
		"select event from audit_trail where account = 'alice' order by global_seq":                                               "account_opened; order; trade; withdrawal; balance",
		"select trade_text from stored.trades where trades.maker_account = text_id('alice')":                                      "t-1",
		"select count(*) <= 20 from (" + RelationsSQL + ") where schema_name = 'public'":                                          "true",
		"select trade_text from trades":                                                                                           "refused: Write trade_id",
		"select maker_fee_amount from trades":                                                                                     "refused: Write maker_fee.",
		"select price_ticks from trades":                                                                                          "refused: in the schema stored",
		"from standing_trades":                                                                                                    "refused: Write trades",
		"from packed_texts":                                                                                                       "refused: Write stored.packed_texts",
		"from asset_entries where event = 'withdraw'":                                                                             "refused: Write 'withdrawal'",
		"from order_events where event in ('cancel', 'insert')":                                                                   "refused: Write 'order'",
		"select case event when 'cancel' then 0 when 'insert' then 1 end from order_events":                                       "refused: Write 'order'",
		"from order_events where event = any(array['amend', 'insert'])":                                                           "refused: Write 'order'",
		"from order_events where event like 'ins%'":                                                                               "refused: Write 'order'",
		"select count(*) from asset_entries where event like 'withdraw%'":                                                         "1",
		"from trades where taker_account = 0 or maker_account = 0":                                                                "refused: IS NULL",
		"select count(*) from trades where 7 in (maker_account, taker_account) or taker_account = '0'":                            "0",
		"from trades where trade_id > 50":                                                                                         "refused: try_cast",
		"from asset_entries where event like '%fee'":                                                                              "refused: Each fee is in fills",
		"from trades where maker_account = text_id('alice')":                                                                      "refused: without text_id",
		"select sum(amount) from stored.asset_entries where event like '%fee'":                                                    "refused: lacks most fees",
		"select event, sum(amount) from stored.asset_entries group by 1":                                                          "refused: lacks most fees",
		"select sum(amount)::int from stored.asset_entries where event not like '%fee'":                                           "3",
		"select count(*) from stored.asset_entries where event = 'withdraw'":                                                      "1",
		"select count(*) from public.trades join stored.trades s using (global_seq) where s.price_ticks is null and s.seq > 0":    "1",
		"select count(*) from fills where account = 7 or account in (8, 9) or 10 = account or account = any(['alice', 'nobody'])": "1",
	})
}

func TestIDsAreNumbersUntilOneIsAText(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	s.send("trade 'tradeId': 9, 'takerAccount': 7, "+someTrade, "trade 'tradeId': 10, "+someTrade)
	c := connectTo(t, Config{Client: s.shards, Lake: s.lake})
	replies{
		"select trade_id, typeof(trade_id), taker_account from trades order by trade_id": "9 BIGINT 7; 10 BIGINT",
		"from trades where taker_account = '007'":                                        "refused: not a plain number",
		"from trades where taker_account = 9223372036854775808":                          "",
		"from trades t where 0 in (t.maker_account, taker_account)":                      "refused: IS NULL",
		"from trades where taker_account = 0":                                            "refused: IS NULL",
	}.check(t, "numbers", c)

	s.send("trade 'tradeText': 'x', " + someTrade)
	if got := must(c.Prepare(t.Context(), "select trade_id from trades", nil)).Columns[0].Type.String(); got != "VARCHAR" {
		t.Errorf("the next statement is described with %s", got)
	}
	byNumber := must(c.Prepare(t.Context(), "select trade_id from trades where trade_id = $1", []string{"BIGINT"}))
	result := must(c.Run(t.Context(), byNumber, []*string{new("10")}))
	if _, rows, err := result.Next(); rows != 1 {
		t.Errorf("a number finds %d trades: %v", rows, err)
	}
	result.Close()
	const noOrder = "refused: trade_id::text"
	s.everywhere(replies{
		"select trade_id from trades where trade_id = 10 or trade_id = 'x'":            "10; x",
		"select trade_id from trades order by trade_id::text":                          "10; 9; x",
		"select trade_id from trades order by try_cast(trade_id as bigint) nulls last": "9; 10; x",
		"select trade_id from trades order by taker_account nulls last, global_seq":    "9; 10; x",
		"select trade_id from trades order by trade_id":                                noOrder,
		"select x from (select trade_id as x from fills) order by 1":                   noOrder,
		"select max(trade_id) from trades":                                             noOrder,
		"select price from trades where trade_id > '9'":                                noOrder,
		"select row_number() over (order by trade_id) from trades":                     noOrder,
	})
}

func TestAnIDWithANumberAndATextIsOneThing(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	s.send(
		"order 'orderId': 4000000000000000005, 'orderText': 'o-5', 'account': 7, 'accountText': 'alice', 'side': 'SIDE_SELL', 'price': '10', 'quantity': '30'",
		"trade 'tradeId': 1, 'makerOrderId': 4000000000000000005, 'makerAccount': 7, "+someTrade,
	)
	s.everywhere(replies{
		"select account, o.account_text, o.order_text from orders o join fills using (order_id, account)": "7 alice o-5",
		"select count(*) from fills where account = '7'":                                                  "1",
		"select event from order_life('o-5')":                                                             "order; trade",
		"select trade_id from fills where account = 'alice'":                                              "1",
	})
}

func TestTheImportersListIsNoAccount(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "history")
	s.send("trade 'tradeId': 1, 'takerAccount': 7, "+someTrade, "balance 'accountText': 'import', 'asset': 'import', 'total': '0'")
	s.everywhere(replies{"select typeof(max(account)), (select count(*) from asset_entries), (select count(*) from assets_at()) from audit_trail": "BIGINT 0 0"})
}

func TestClustersShareTheTypeOfAnID(t *testing.T) {
	long.Scenario(t)
	spot, futures := openStore(t, "spot"), openStore(t, "futures")
	spot.send("trade 'tradeText': 'x', 'takerAccountText': 'alice', " + someTrade)
	futures.send("trade 'tradeId': 9, "+someTrade, "trade 'tradeId': 10, "+someTrade)
	c, _ := commonView(t, spot.entry, futures.entry)
	replies{"select count(*) from trades": "3"}.check(t, "common view", c) // a cluster's ids count once it has been read
	replies{
		"select cluster, trade_id from trades where trade_id in (9, 'x') order by cluster": "futures 9; spot x",
		"select trade_id from trades where cluster = 'spot' order by trade_id":             "x",
		"select trade_id from trades where cluster = 'futures' order by trade_id":          "refused: trade_id::text",
		"select account from fills where account like 'a%' order by account":               "alice",
		"select count(*) <= 26 from (describe trades)":                                     "true",
		"select currency from trades":                                                      "; ; ",
	}.check(t, "common view", c)
}

func TestAllViewsAgreeAboutBusts(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	const trade = someTrade + ", 'takerOrderId': 5, 'takerAccount': 7, 'takerFee': '1.00'"
	s.send(
		"deposit 'account': 7, 'amount': '100'",
		"trade 'tradeId': 1, "+trade, "bust 'tradeId': 1, 'price': '10', 'quantity': '10'", "bust 'tradeId': 1, "+trade, "bust 'tradeId': 999, "+trade,
		"trade 'tradeId': 2, "+trade, "bust 'tradeId': 2, 'price': '10', 'quantity': '4', 'takerSide': 'SIDE_BUY', 'takerAccount': 7, 'takerFee': '0.40'",
	)
	s.everywhere(replies{
		"from trades join busts using (trade_id)":                                              "refused: Ask busts",
		"select (select sum(quantity) from stored.trades) - (select sum(quantity) from busts)": "10",
		"select trade_id from trades":                                                          "2",
		"select trade_id, taker_account, taker_fee::float8 from busts":                         "1 7 1",
		"select sum(fee)::float8 from fills where account = 7":                                 "1",
		"select sum(fees)::float8, sum(busted_trades) from statement(7)":                       "1 1",
		"select sum(fee)::float8 from audit_trail where account = 7":                           "1",
		"select sum(fee)::float8 from order_life(5)":                                           "1",
		"select sum(quantity) from bars('1 year')":                                             "10",
		"select trade_id from audit_trail where event = 'unmatched_bust' order by 1":           "1; 2; 999",
		"select (select count(*) from stored.trades), (select count(*) from stored.busts)":     "2 4",
	})
}

func TestAnAccountsAuditTrailHasTheEventsThatLeaveItOut(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	const order = "'side': 'SIDE_BUY', 'price': '10', 'quantity': '5'"
	s.send(
		"order 'orderText': 'o', 'accountText': 'ann', "+order, "amend 'orderText': 'o', 'price': '11'", "cancel 'orderText': 'o'",
		"order 'orderText': 'o', 'accountText': 'bob', "+order, "cancel 'orderText': 'o'",
		"order 'orderText': 'o', "+order, "cancel 'orderText': 'o'",
		"trade 'tradeId': 1, 'takerOrderText': 'p', 'takerAccountText': 'cat', "+someTrade, "cancel 'orderText': 'p'",
		"cancel 'orderText': 'unknown'",
	)
	s.everywhere(replies{
		"select event from audit_trail where account = 'ann' order by global_seq":  "order; amend; cancel",
		"select event from audit_trail where account = 'bob' order by global_seq":  "order; cancel",
		"select event from audit_trail where account = 'cat' order by global_seq":  "trade; cancel",
		"select count(*), count(account) from audit_trail where event = 'cancel'":  "5 3",
		"select count(*), count(account) from order_events where event = 'cancel'": "5 0",
	})
}

func TestVolumesAddUp(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	must(s.engine.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "A", Tick: "1", Lot: "4"}}}))
	s.send(
		"order 'orderId': 1, 'side': 'SIDE_BUY', 'price': '10', 'quantity': '20'",
		"trade 'tradeId': 1, 'price': '10', 'volume': 2, 'takerSide': 'SIDE_SELL', 'makerOrderId': 1",
		"trade 'tradeId': 2, 'price': '10', 'quantity': '1', 'takerSide': 'SIDE_SELL', 'makerOrderId': 1",
	)
	s.everywhere(replies{
		"select sum(volume), sum(quantity) from trades":           "2.25 9",
		"select sum(volume) from bars('1 year')":                  "2.25",
		"select remaining from orders_at()":                       "2.75",
		"select volume from book_at('A')":                         "2.75",
		"select min(remaining) from order_life(1)":                "2.75",
		"select sum(volume) from fills where side = 'sell'":       "2.25",
		"select sum(volume) from audit_trail where side = 'sell'": "2.25",
	})
}

func TestOpenOrdersHaveTheirPlaceInTheQueue(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	for id := range 3 {
		s.send(fmt.Sprintf("order 'orderId': %d, 'side': 'SIDE_BUY', 'price': '10', 'quantity': '5'", id+1))
	}
	s.send("amend 'orderId': 1, 'quantity': '9'", "amend 'orderId': 2, 'quantity': '4', 'keptPriority': true")
	s.everywhere(replies{"select order_id from orders_at() order by queue_seq": "2; 3; 1"})
}

func TestOpenOrdersHaveTheLastStatedClientID(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	for id := range 4 {
		s.send(fmt.Sprintf("order 'orderId': %d, 'clientOrderText': 'first', 'side': 'SIDE_BUY', 'price': '10', 'quantity': '5'", id+1))
	}
	s.send("amend 'orderId': 1, 'clientOrderText': 'second', 'quantity': '9'", "amend 'orderId': 1, 'quantity': '8'",
		"amend 'orderId': 2, 'quantity': '4'", "amend 'orderId': 3, 'clientOrderId': 7, 'quantity': '4'",
		"amend 'orderId': 4, 'clientOrderText': 'second', 'quantity': '9'", "order 'orderId': 4, 'side': 'SIDE_BUY', 'price': '10', 'quantity': '5'")
	s.everywhere(replies{"select order_id, client_order_id from orders_at() order by 1": "1 second; 2 first; 3 7; 4"})
}

func TestOnlyDataThatIsJSONHasMembers(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	for i, data := range []string{`{"a": {"b": 1.10}}`, `{"a": 1} x`, "plain"} {
		event := new(pb.Event)
		must(0, protojson.Unmarshal(fmt.Appendf(nil, `{"instrument": "A", "trade": {"tradeId": %d, "price": "1", "quantity": "1", "takerSide": "SIDE_BUY"}}`, i+1), event))
		event.Data = []byte(data)
		must(s.engine.Publish(t.Context(), &pb.PublishRequest{Durable: true, Transactions: []*pb.Transaction{{Sequence: uint64(i + 1), Events: []*pb.Event{event}}}}))
	}
	s.everywhere(replies{"select trade_id, data->'a'->>'b', data->>'a' is null from trades order by 1": "1 1.10 false; 2 true; 3 true"})
}

func TestTheSearchPathFindsStoredTables(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{
		"select trades, t.x from trades, fills join orders o on true, (terms cross join voids v) where a is distinct from trades": `select trades, t.x from "stored_trades" AS trades, fills join orders o on true, ("stored_terms" AS terms cross join "stored_voids" v) where a is distinct from trades`,
		"with trades as (from public.trades) select a, trades from trades":                                                        "with trades as (from trades) select a, trades from trades",
		"with trades as (from trades) from trades, public.trades p":                                                               `with trades as (from "stored_trades" AS trades) from trades, temp.main.trades p`,
		"with recursive trades(n) as (from trades) from trades":                                                                   "with recursive trades(n) as (from trades) from trades",
		"describe trades": `describe "stored_trades"`,
		`select stored.trades.price, stored.x from temp."stored"."trades" where true`: `select trades.price, stored.x from "stored_trades" AS "trades" where true`,
	} {
		if got := sqltext.Join(must(inSchemas([]string{StoredSchema, PublicSchema}, sqltext.Tokens(query)))); got != want {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}

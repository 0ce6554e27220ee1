//go:build linux

package query

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"testing"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/oldlake"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// alone gives an id the bytes that v0.8 stored for a text alone, also where today's writer would refuse that.
func alone(field, text string) string {
	return fmt.Sprintf("'%sId': %d, '%[1]sText': '%[3]s'", field, record.TextID(text), text)
}

func TestAnAccountThatGetsItsNumberLaterIsOneAccount(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	s.send(
		"deposit 'accountText': 'alice', 'amount': '100'", "balance 'accountText': 'alice', 'asset': 'BTC', 'total': '1'",
		"trade 'tradeId': 1, 'takerAccountText': 'alice', "+someTrade, "accountUpdate 'accountText': 'alice', 'balance': '100', 'long': 1",
		"deposit 'accountText': 'bob', 'amount': '5'", "deposit 'account': 8, 'accountText': 'carol', 'amount': '6'",
	)
	c := connectTo(t, Config{Client: s.shards, Lake: s.lake})
	const deposits = "select account, sum(amount)::int from asset_entries where event = 'deposit' group by 1 order by 2"
	replies{deposits: "bob 5; 8 6; alice 100"}.check(t, "before", c)

	s.send(
		"deposit 'account': 7, 'accountText': 'alice', 'amount': '10'", "balance 'account': 7, 'asset': 'BTC', 'total': '2'",
		"accountUpdate 'account': 7, 'balance': '110', 'long': 2",
		"deposit 'account': 2, 'accountText': 'bob', 'amount': '2'", "deposit 'account': 3, 'accountText': 'bob', 'amount': '3'",
	)
	want := replies{
		deposits: "2 2; 3 3; bob 5; 8 6; 7 110",
		"select sum(deposits)::int from statement(7)":                "110",
		"select sum(deposits)::int from statement('alice')":          "110",
		"select account, balance::int from assets_at()":              "7 2",
		"select account, balance::int from balances_at()":            "7 110",
		"select account, long from positions_at()":                   "7 2",
		"select trade_id from fills where account = 7":               "1",
		"select taker_account = text_id('alice') from stored.trades": "true",
	}
	want.check(t, "after", c)
	s.export()
	want.check(t, "lake", connectTo(t, Config{Lake: s.lake}))
}

func TestATextAloneFindsItsOrderAndItsTrade(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	const bid = "'account': 7, 'side': 'SIDE_BUY', 'price': '10', 'quantity': '30'"
	s.send(
		"order 'orderId': 5, 'orderText': 'o', "+bid,
		"trade 'tradeId': 1, 'tradeText': 't', 'takerAccount': 7, 'takerFee': '1', "+alone("takerOrder", "o")+", "+someTrade,
		"bust "+alone("trade", "t")+", "+someTrade, "bust 'tradeId': 1, "+someTrade,
		"order 'orderId': 6, 'orderText': 'reused', "+bid, "cancel "+alone("order", "reused"),
		"order 'orderId': 8, 'orderText': 'reused', "+bid, "amend 'quantity': '4', "+alone("order", "reused"),
		"order 'orderText': 'late', "+bid, "cancel 'orderId': 9, 'orderText': 'late'",
		"trade 'tradeText': 'u', "+someTrade, "bust 'tradeId': 2, 'tradeText': 'u', "+someTrade,
		"trade 'tradeId': 3, 'tradeText': 'v', "+someTrade, "bust 'tradeId': 4, 'tradeText': 'v', "+someTrade,
	)
	want := replies{
		"select trade_id from trades":             "3",
		"select trade_text from busts order by 1": "t; u",
		"select trade_id from audit_trail where event = 'unmatched_bust' order by global_seq": "1; 4",
		"select order_id, remaining_quantity from orders_at()":                                "5 20; 8 4",
		"select event from order_life(5)":                                                     "order; trade; bust",
		"select event from order_life(9)":                                                     "order; cancel",
		"select sum(fees)::int, sum(busted_trades) from statement(7)":                         "0 1",
	}
	want.check(t, "shards", connectTo(t, Config{Client: s.shards}))
	s.export()
	oldlake.Unfinish(t, s.lake, nil, tables.All...)
	want.check(t, "unfinished lake", connectTo(t, Config{Lake: s.lake}))
}

func TestTheTradeIDZeroIsANumber(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "history")
	s.send("trade 'tradeText': '0', "+someTrade, "trade 'tradeId': 10, "+someTrade, "trade 'tradeId': 9, "+someTrade)
	s.everywhere(replies{
		"select trade_id, typeof(trade_id) from trades order by trade_id": "0 BIGINT; 9 BIGINT; 10 BIGINT",
		"select count(*) from fills where trade_id = 0":                   "2",
	})
}

// Each day has a file. Only the first has the rare form of each id.
func TestTheCensusFindsARareOldForm(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	const large, daysPerExport = 1 << 50, 7 // more days would share a file
	m := openMarket(t)
	for day := range censusRows/censusFileRows + daysPerExport {
		trade := tradeOf(uint64(day+1), 1)
		trade.IDText, trade.TakerAccount, trade.TakerAccountText, trade.TakerOrderText = fmt.Sprint("t", day), large, "alice", fmt.Sprint("o", day)
		if day == 0 {
			trade.ID, trade.TakerAccount, trade.TakerOrderID = 0, 0, large
		}
		must(0, m.w.PublishAt(uint64(day+1), march.AddDate(0, 0, day), trade))
		if (day+1)%daysPerExport == 0 {
			must(0, m.w.WaitDurable(t.Context()))
			m.export()
		}
	}
	must(0, m.w.WaitDurable(t.Context()))
	m.export()
	want := replies{
		"select distinct taker_account from trades":                                   "1125899906842624",
		"select trade_id from trades where time::date = '2020-03-01'":                 "t0",
		"select taker_order_text from trades where taker_order_id = 1125899906842624": "o0",
	}
	want.check(t, "after the last mark", connectTo(t, Config{Lake: m.lake}))
	m.publish(24*200, ch.Account{ID: 1, Participant: "desk"}) // it has a mark
	m.export()
	want.check(t, "before the last mark", connectTo(t, Config{Lake: m.lake}))
	marks := must(m.lake.Files(t.Context(), tables.CashMovements))
	newest := slices.MaxFunc(marks, func(a, b warehouse.File) int { return cmp.Compare(a.Last, b.Last) })
	path, _ := warehouse.LocalPath(newest.Path)
	must(0, os.Truncate(path, 10))
	want.check(t, "without a mark, as in a lake of v0.8", connectTo(t, Config{Lake: m.lake}))
}

func TestAClientsIDOrAReferenceInTwoFormsIsComparedByItsText(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := openStore(t, "spot")
	s.send(
		"order 'orderId': 5, 'clientOrderText': 'c', 'account': 7, 'side': 'SIDE_BUY', 'price': '10', 'quantity': '3'",
		"cancel 'orderId': 5, 'clientOrderId': 6, 'clientOrderText': 'c'",
		"deposit 'account': 7, 'amount': '1', 'referenceText': 'r'", "withdrawal 'account': 7, 'amount': '1', 'reference': 3, 'referenceText': 'r'",
	)
	const ofClient, ofReference = "refused: by client_order_text", "refused: by reference_text"
	s.everywhere(replies{
		"select event from order_events where client_order_id = 6":                                                    ofClient,
		"select count(*) from orders join order_events using (order_id, client_order_id)":                             ofClient,
		"select count(*) from asset_entries where reference in (3, 4)":                                                ofReference,
		"select count(*) from asset_entries a, asset_entries b where a.reference = b.reference":                       ofReference,
		"select event, client_order_id from order_events where client_order_text = 'c' order by global_seq":           "order c; cancel 6",
		"select count(distinct reference) from asset_entries":                                                         ofReference,
		"select count(distinct reference) over () from asset_entries":                                                 ofReference,
		"select distinct client_order_id from order_events":                                                           ofClient,
		"select distinct on (client_order_id) event from order_events":                                                ofClient,
		"select r, count(*) from (select reference as r from asset_entries) group by 1":                               ofReference,
		"select coalesce(reference, '-'), sum(amount) from asset_entries group by all":                                ofReference,
		"select count(*) over (partition by client_order_id) from order_events":                                       ofClient,
		"select client_order_id from orders union select client_order_id from order_events":                           ofClient,
		"select client_order_id from order_events except all select client_order_id from orders":                      ofClient,
		"select mode(reference) from asset_entries":                                                                   ofReference,
		"with r(id) as (select reference from asset_entries) select count(*) from r a join r b using (id)":            ofReference,
		"select count(*) from orders where 'c' in (select client_order_id from order_events)":                         ofClient,
		"select count(distinct reference_text), count(reference), count(distinct reference::text) from asset_entries": "1 2 2",
		"select client_order_id from orders union all select client_order_id from orders":                             "c; c",
		"select count(distinct reference) from stored.asset_entries":                                                  "2",
		"select event from asset_entries where reference::text = '3'":                                                 "withdrawal",
	})
}

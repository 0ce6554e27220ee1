package query

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/record"
)

// all returns the rows of a query, with each column as text.
func all(t testing.TB, s *Session, query string, args ...any) (out [][]string) {
	t.Helper()
	rows, err := s.Query(t.Context(), query, args...)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		t.Fatal(err)
	}
	for rows.Next() {
		values, targets := make([]string, len(names)), make([]any, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		out = append(out, values)
	}
	if err := rows.Err(); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return out
}

// moments returns the number of records at four points in time, the last one after all records. No point splits a microsecond,
// which is the lake's resolution.
func moments(records []record.Record) (counts []int) {
	for i := 1; i < 4; i++ {
		n := i * len(records) / 4
		for records[n-1].Time/1000 == records[n].Time/1000 {
			n++
		}
		counts = append(counts, n)
	}
	return append(counts, len(records))
}

// momentOf formats a record's time as an argument for the views.
func momentOf(r *record.Record) string {
	return time.UnixMicro(r.Time / 1000).UTC().Format("'2006-01-02 15:04:05.000000'")
}

// The views of accounts and positions at a past time match the state that the records up
// to then lead to.
func TestViewsOfThePast(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 5, 10_000)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, records)
	s := openEngine(t, Config{Client: shards.Client})
	for _, n := range moments(records) {
		checkAccounts(t, s, laketest.Rebuild(t, records[:n]), momentOf(&records[n-1]))
	}
}

// checkAccounts compares the balances and positions at a moment with the exchange's.
func checkAccounts(t *testing.T, s *Session, exchange interface {
	AccountIDs() []uint64
	Account(id uint64) (core.AccountView, bool)
}, moment string,
) {
	t.Helper()
	balances, held := map[string]string{}, map[string]string{}
	for _, id := range exchange.AccountIDs() {
		a, _ := exchange.Account(id)
		balances[fmt.Sprint(id)] = money(a.Balance)
		for _, p := range a.Positions {
			if p.Long.Today.Volume+p.Long.History.Volume+p.Short.Today.Volume+p.Short.History.Volume != 0 {
				held[fmt.Sprint(id, p.Instrument)] = fmt.Sprint(p.Long.Today.Volume, p.Long.History.Volume, p.Short.Today.Volume, p.Short.History.Volume)
			}
		}
	}
	if len(held) == 0 {
		t.Fatalf("at %s nobody holds anything", moment)
	}
	for query, want := range map[string]map[string]string{
		"select account::varchar, balance::varchar from balances_at(" + moment + ")":                                                                  balances,
		"select account || ' ' || instrument, concat_ws(' ', long_today, long_history, short_today, short_history) from positions_at(" + moment + ")": held,
	} {
		rows := all(t, s, query)
		if len(rows) != len(want) {
			t.Errorf("%s: %d rows, want %d", query, len(rows), len(want))
		}
		for _, r := range rows {
			if want[r[0]] != r[1] {
				t.Errorf("%s: %s has %s, want %s", query, r[0], r[1], want[r[0]])
			}
		}
	}
}

// A view accepts a column as its argument, even if the view has a column of the same name.
func TestViewsOfEachRow(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 5, 5_000))
	s := openEngine(t, Config{Client: shards.Client})
	id, account := one[int64](t, s, "select max(order_id) from trades t join order_events e on order_id = taker_order_id"), one[int64](t, s, "select max(account) from accounts")
	at := one[string](t, s, "select strftime(quantile_disc(time, 0.5), '%Y-%m-%d %H:%M:%S.%f') from trades")
	for _, v := range []struct{ each, constant string }{
		{"select s.* from (select account from accounts where account = %[2]d limit 1), statement(account) s", "from statement(%[2]d)"},
		{"select s.* from (select %[2]d as account) c, statement(c.account) s", "from statement(%[2]d)"},
		{"select s.* from (select %[1]d as order_id), order_life(order_id) s", "from order_life(%[1]d)"},
		{"select s.* from (select 'IF2501' as instrument, timestamptz '%[3]s' as time), book_at(instrument, time) s", "from book_at('IF2501', '%[3]s')"},
		{"select s.* from (select timestamptz '%[3]s' as time), balances_at(time) s", "from balances_at('%[3]s')"},
		{"select s.* from (select timestamptz '%[3]s' as time), positions_at(time) s", "from positions_at('%[3]s')"},
		{"select s.* from (select '1m' as step), bars(step) s", "from bars('1m')"},
	} {
		var rows [2][]string
		for i, query := range []string{v.each, v.constant} {
			query = fmt.Sprintf(query+"%[4]s", id, account, at, "")
			for _, r := range all(t, s, "select to_json(x)::varchar from ("+query+") x") {
				rows[i] = append(rows[i], r[0])
			}
			slices.Sort(rows[i])
		}
		if len(rows[0]) == 0 || !slices.Equal(rows[0], rows[1]) {
			t.Errorf("%s:\n%d rows %.300s\ninstead of %d %.300s", v.each, len(rows[0]), rows[0], len(rows[1]), rows[1])
		}
	}
}

// A view reads the exchange's tables, even if the query defines tables with the same names.
func TestViewsKeepTheirTables(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 5, 3_000))
	s := openEngine(t, Config{Client: shards.Client})
	at := one[string](t, s, "select strftime(quantile_disc(time, 0.5), '%Y-%m-%d %H:%M:%S.%f') from trades")
	for _, from := range []string{"bars('1 day')", "book_at('IF2501', '" + at + "')", "positions_at(now())", "balances_at(now())", "statement(1)"} {
		want := all(t, s, "select count(*)::varchar from "+from)
		got := all(t, s, "with stored_trades as (select 1 as x), stored_account_updates as (select 1 as x), stored_order_events as (select 1 as x),"+
			" trades as (select 1 as x), terms as (select 1 as x), order_events as (select 1 as x), account_updates as (select 1 as x),"+
			" settlements as (select 1 as x), cash_movements as (select 1 as x), trading_states as (select 1 as x) select count(*)::varchar from "+from)
		if want[0][0] == "0" || got[0][0] != want[0][0] {
			t.Errorf("%s has %s rows, not %s", from, got[0][0], want[0][0])
		}
	}
}

func TestChooseViews(t *testing.T) {
	for query, want := range map[string]string{
		"from bars('1m')": "from constant_bars('1m')",
		"from statement(7, 'ETH'), statement(a.id, f(1, 2))":          "from constant_asset_statement(7, 'ETH'), asset_statement(a.id, f(1, 2))",
		"from book_at('IF2501', now() - interval 1 day), bars($1)":    "from constant_book_at('IF2501', now() - interval 1 day), constant_bars($1)",
		"from balances_at(CAST('2026-12-14' AS date)), bars(null)":    "from constant_balances_at(CAST('2026-12-14' AS date)), constant_bars(null)",
		"from balances_at(timestamp '2026-12-14'::timestamptz)":       "from constant_balances_at(timestamp '2026-12-14'::timestamptz)",
		"from balances_at(day), balances_at(s.time), bars(\"step\")":  "",
		"from balances_at(time - interval 1 day)":                     "",
		"from statement((select max(id) from t)), statement(account)": "",
		"from bars(), bars('1m', 2, 3), x.bars('1m'), bars, bars(":    "",
	} {
		tokens := sqltext.Tokens(query)
		if chooseViews(tokens); sqltext.Join(tokens) != cmp.Or(want, query) {
			t.Errorf("%s becomes %s", query, sqltext.Join(tokens))
		}
	}
}

// The views of accounts and positions match the exchange's own state.
func TestViewsAreTheExchangesOwnState(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	records, exchange := laketest.Exchange(t, 5, 30_000)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, records)
	s := openEngine(t, Config{Client: shards.Client})

	if final := one[string](t, s, "select price::varchar from settlements where final"); final != "2662.81230" {
		t.Errorf("the final price is %s", final)
	}
	checkAccounts(t, s, exchange, "now() + interval 1 year")
	fees := int64(0)
	for _, id := range exchange.AccountIDs() {
		a, _ := exchange.Account(id)
		for _, p := range a.Positions {
			fees += p.Fees
		}
	}
	if got := one[string](t, s, "select (sum(maker_fee) + sum(taker_fee))::varchar from trades"); got != money(fees) {
		t.Errorf("fees of %s, the accounts paid %s", got, money(fees))
	}
	// The sums of a day lead from its opening balance to its closing balance.
	for _, id := range exchange.AccountIDs() {
		a, _ := exchange.Account(id)
		days := all(t, s, fmt.Sprintf("select closing::varchar, (opening + deposits - withdrawals + profit - fees)::varchar from statement(%d)", id))
		if len(days) == 0 || days[len(days)-1][0] != money(a.Balance) {
			t.Errorf("account %d: statement ends with %v, want %s", id, days, money(a.Balance))
		}
		for _, d := range days {
			if d[0] != d[1] {
				t.Errorf("account %d: a day closes with %s, its sums make %s", id, d[0], d[1])
			}
		}
	}
}

func money(minor int64) string {
	sign := ""
	if minor < 0 {
		sign, minor = "-", -minor
	}
	return fmt.Sprintf("%s%d.%02d", sign, minor/100, minor%100)
}

// Asset balances match the exchange's, and their instruments have no positions.
func TestAssetsAreTheExchangesOwn(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	btc, eth := order.Asset{Name: record.MustSymbol("BTC"), Decimals: 8}, order.Asset{Name: record.MustSymbol("ETH"), Decimals: 4}
	now, memory := laketest.Start.UnixNano(), gateway.NewMemory(1<<10, 0)
	ex := core.New(gateway.New(memory, gateway.Options{HeadroomRecords: -1, Currency: set.Currency, CurrencyDecimals: set.Decimals}))
	for i, pair := range []order.Pair{{Base: btc, BaseLot: 50}, {Base: eth, Quote: btc, BaseLot: 3}} {
		terms := set.Instruments[i]
		terms.Options, terms.LongMargin, terms.ShortMargin, terms.Closing, terms.PositionLimit = record.Spot, 1_000_000, 1_000_000, record.CloseHistoryFirst, 0
		terms.Stated = order.Stated{Pair: pair}
		if _, err := ex.ListInstrument(now, terms); err != nil {
			t.Fatal(err)
		}
	}
	for id := uint64(1); id <= 2; id++ {
		ex.OpenAccount(now, id)
		ex.Deposit(now, id, 5e12, id)
		ex.MoveAsset(now, record.TypeDeposit, btc.Name, id, 3e12, 0)
		ex.MoveAsset(now, record.TypeDeposit, eth.Name, id, 70_000, 0)
	}
	for i := range 2 {
		terms := &set.Instruments[i]
		for id, side := range map[uint64]record.Side{1: record.Buy, 2: record.Sell} {
			n := core.NewOrder{Instrument: terms.Symbol, Account: id, Side: side, Price: (terms.LowerLimit + terms.UpperLimit) / 2, Volume: 4}
			if r := ex.Submit(now, &n); r.Reason != risk.OK {
				t.Fatalf("%+v: %s", n, r.Reason)
			}
		}
	}
	ex.MoveAsset(now, record.TypeWithdraw, eth.Name, 2, 1, 0)

	shards := laketest.StartShards(t, 1)
	shards.Store(t, memory.Records())
	s := openEngine(t, Config{Client: shards.Client})
	var want []string
	for id := uint64(1); id <= 2; id++ {
		a, _ := ex.Account(id)
		for _, x := range a.Assets {
			want = append(want, fmt.Sprintf("%d %s %s%s", id, x.Name, x.Format(x.Balance), strings.Repeat("0", 12-int(x.Decimals))))
		}
	}
	var got []string
	for _, r := range all(t, s, "select concat_ws(' ', account, asset, balance) from assets_at(now() + interval 1 year)") {
		got = append(got, r[0])
	}
	if len(want) != 4 || !slices.Equal(got, want) {
		t.Errorf("assets %q, want %q", got, want)
	}
	for id := uint64(1); id <= 2; id++ {
		a, _ := ex.Account(id)
		const sum = "select concat_ws(' ', profit, exchanged <> 0, opening + deposits - withdrawals + exchanged - fees) from statement(%d)"
		if got, want := one[string](t, s, fmt.Sprintf(sum, id)), "0.00 true "+money(a.Balance); got != want {
			t.Errorf("the statement of account %d says %s, want %s", id, got, want)
		}
	}
	records := memory.Records()
	slices.Reverse(records)
	trade := records[slices.IndexFunc(records, func(r record.Record) bool { return r.Type == record.TypeTradeExecuted })].TradeExecuted()
	life := fmt.Sprintf("select concat_ws(' ', fee, fee_asset) from order_life(%d) where event = 'trade'", trade.TakerOrderID)
	if got, want := one[string](t, s, life), btc.Format(trade.TakerFee)+" BTC"; got != want || trade.TakerFee == 0 {
		t.Errorf("the fee in BTC is %s, want %s", got, want)
	}
	fee := btc.Format(trade.TakerFee)
	for _, s := range []*Session{s, openEngine(t, Config{Lake: exported(t, shards, t.TempDir())})} {
		got := one[string](t, s, "select concat_ws(' ', taker_fee, quantity, base, quote) from trades where taker_fee_asset = 'BTC'")
		if want := fee + " 0.00120000 ETH BTC"; got != want {
			t.Errorf("trades has the fee %s, want %s", got, want)
		}
	}
	if n := one[int64](t, s, "select count(*) from positions_at(now() + interval 1 year)"); n != 0 {
		t.Errorf("%d positions in instruments that have none", n)
	}
}

func TestBookAndOrders(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	records, _ := laketest.Exchange(t, 6, 20_000)
	// Before the first settlement orders rest in the books.
	var before []record.Record
	for _, r := range records {
		if r.Type == record.TypeTradingState && r.TradingState().Halted != 0 {
			break
		}
		before = append(before, r)
	}
	shards := laketest.StartShards(t, 1)
	shards.Store(t, records)
	s := openEngine(t, Config{Client: shards.Client})
	for _, n := range moments(before) {
		checkBooks(t, s, laketest.Rebuild(t, before[:n]), momentOf(&before[n-1]))
	}
	checkBars(t, s, laketest.Rebuild(t, before), records)
	// The last event of a finished order leaves no remaining volume.
	id := one[int64](t, s, "select order_id from order_events where event = 'cancel' and order_id in (select maker_order_id from trades) limit 1")
	life := all(t, s, fmt.Sprintf("select event, remaining::varchar from order_life(%d)", id))
	if len(life) < 3 || life[0][0] != "order" || life[len(life)-1][0] != "cancel" || life[len(life)-1][1] != "0" {
		t.Errorf("order %d: %v", id, life)
	}
	bars := all(t, s, "select sum(volume)::varchar, min(low)::varchar, max(high)::varchar from bars('1m') where instrument = 'IF2501'")
	plain := all(t, s, "select sum(volume)::varchar, min(price)::varchar, max(price)::varchar from trades where instrument = 'IF2501'")
	if fmt.Sprint(bars) != fmt.Sprint(plain) {
		t.Errorf("bars %v, trades %v", bars, plain)
	}
	// Runs of rows within a bar, across bars, and with one row that is out of order.
	if n := one[int64](t, s, `select count(*) from (select make_timestamptz(if(range % 500 = 7, 0, range * 100000)) as t from range(9000))
		where internal_bar_start(t, '0 60000000 UTC') is distinct from time_bucket(interval 1 minute, t)`); n > 0 {
		t.Errorf("%d rows are in the wrong bar", n)
	}
	for _, period := range []string{"7 minutes", "1 day", "1 week", "1 month"} {
		got := all(t, s, "select instrument, typeof(time), time::varchar from bars('"+period+"')")
		want := all(t, s, "select distinct instrument, typeof(time), time_bucket(interval '"+period+"', time)::varchar as step from trades order by instrument, step")
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("steps of %s: %v, want %v", period, got, want)
		}
	}
}

// checkBooks compares the books at a moment with the exchange's.
func checkBooks(t *testing.T, s *Session, books *core.Exchange, moment string) {
	t.Helper()
	for _, in := range books.Instruments() {
		name := in.Terms.Symbol.String()
		view, _ := books.Book(in.Terms.Symbol, 1<<20)
		var want [][]string
		level := func(side string, l matching.Level) {
			want = append(want, []string{side, in.Terms.FormatPrice(l.Price), fmt.Sprint(l.Volume), fmt.Sprint(l.Orders)})
		}
		for i := range view.Asks {
			level("sell", view.Asks[len(view.Asks)-1-i])
		}
		for _, l := range view.Bids {
			level("buy", l)
		}
		got := all(t, s, "select side, price::varchar, volume::varchar, orders::varchar from book_at('"+name+"', "+moment+")")
		if fmt.Sprint(got) != fmt.Sprint(want) || len(want) == 0 {
			t.Errorf("%s at %s: book of %d levels, want %d\n got %.200v\nwant %.200v", name, moment, len(got), len(want), got, want)
		}
	}
}

// checkBars computes the bars of a second from the trades and compares them with the view.
func checkBars(t *testing.T, s *Session, listed *core.Exchange, records []record.Record) {
	t.Helper()
	type bar struct{ open, high, low, last, volume, turnover, trades int64 }
	bars, terms := make(map[string]*bar), make(map[string]order.Instrument)
	for _, in := range listed.Instruments() {
		terms[in.Terms.Symbol.String()] = in.Terms
	}
	for i := range records {
		if records[i].Type != record.TypeTradeExecuted {
			continue
		}
		trade, key := records[i].TradeExecuted(), fmt.Sprint(records[i].Instrument, " ", records[i].Time/int64(time.Second))
		b := bars[key]
		if b == nil {
			b = &bar{open: trade.Price, high: trade.Price, low: trade.Price}
			bars[key] = b
		}
		b.high, b.low, b.last = max(b.high, trade.Price), min(b.low, trade.Price), trade.Price
		b.volume, b.turnover, b.trades = b.volume+trade.Volume, b.turnover+trade.Price*trade.Volume, b.trades+1
	}
	rows := all(t, s, "select instrument, instrument || ' ' || epoch(time)::bigint, concat_ws(' ', open, high, low, close, volume, trades), vwap::varchar from bars('1s')")
	if len(rows) != len(bars) || len(rows) < 6 {
		t.Errorf("%d bars, want %d and some for each instrument", len(rows), len(bars))
	}
	for _, row := range rows {
		b, in := bars[row[1]], terms[row[0]]
		if b == nil {
			t.Errorf("bar %s has no trades", row[1])
			continue
		}
		want := fmt.Sprint(in.FormatPrice(b.open), " ", in.FormatPrice(b.high), " ", in.FormatPrice(b.low), " ", in.FormatPrice(b.last), " ", b.volume, " ", b.trades)
		if row[2] != want {
			t.Errorf("bar %s: %s, want %s", row[1], row[2], want)
		}
		vwap := float64(b.turnover) / float64(b.volume) * float64(in.TickSize) / math.Pow10(int(in.Decimals))
		if got, err := strconv.ParseFloat(row[3], 64); err != nil || math.Abs(got-vwap) > 1e-6 {
			t.Errorf("bar %s: the average price is %s, want %f", row[1], row[3], vwap)
		}
	}
}

// Stop orders are not in the book until they are triggered. Orders that outlive a settlement are back in the book after it.
func TestWaitingOrders(t *testing.T) {
	long.Scenario(t)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Waiting(t))
	s := openEngine(t, Config{Client: shards.Client})
	for query, want := range map[string]string{
		"select side, price::varchar, volume::varchar, orders::varchar from book_at('IF2501', now() + interval 1 year)": "[[buy 3912.0 2 1] [buy 3910.0 1 1]]",
		"select event, remaining::varchar, coalesce(reason, '') from order_life(1)":                                     "[[order 2 rise to 3920.0] [trigger 2 rise to 3920.0]]",
		"select event, remaining::varchar, coalesce(reason, '') from order_life(3)":                                     "[[order 1 rise to 3920.0] [cancel 0 insufficient-position]]",
		"select event, remaining::varchar, coalesce(reason, '') from order_life(4)":                                     "[[order 3 ] [trade 1 ] [cancel 0 carried-over] [trigger 1 ]]",
		"select valid_until::varchar, trigger_price::varchar from order_events where order_id = 2":                      "[[2026-12-21 3900.0]]",
		"select distinct display::varchar from order_events where display is not null":                                  "[[2]]",
	} {
		if got := fmt.Sprint(all(t, s, query)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}

// Wrong arguments of a view give an error that says what is valid.
func TestWrongArgumentsOfViews(t *testing.T) {
	long.Scenario(t)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 1, 500))
	s := openEngine(t, Config{Client: shards.Client})
	for query, want := range map[string]string{
		"from bars('1x')":                        `"1x" is no period`,
		"from bars('1d', 'Mars')":                `"Mars" is no time zone`,
		"from bars('1 month 1 day')":             "either months",
		"from daily_bars('UTC', 'dusk')":         `"dusk" is no time of day`,
		"from bars(null)":                        `"null" is no period`,
		"from balances_at(null)":                 `"null" is no time`,
		"from bars(5)":                           `"5" is no period`,
		"from book_at('IF2501', 'noon')":         `"noon" is no time`,
		"from book_at('IF9999', '2026-12-14')":   `no instrument "IF9999"`,
		"from positions_at('14.12.2026')":        `"14.12.2026" is no time`,
		"from balances_at('2026-12-14 25:00')":   `"2026-12-14 25:00" is no time`,
		"from book_at('IF2501', '2026-12-14')":   "",
		"from positions_at(date '2026-12-14')":   "",
		"from balances_at(now())":                "",
		"from bars(interval 5 minutes)":          "",
		"from book_at('IF2501', current_date())": "",
	} {
		rows, err := s.Query(t.Context(), query)
		if err == nil {
			for rows.Next() {
			}
			err = rows.Err()
			rows.Close()
		}
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", query, err, want)
		}
	}
}

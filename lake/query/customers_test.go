//go:build linux

package query

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/corrected"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const ownAccounts = 3

// ownVenue is our exchange with two pairs and a future. It gets random requests, and notes what SQL must answer.
type ownVenue struct {
	*rand.Rand
	*core.Exchange
	memory   *gateway.Memory
	now      time.Time
	terms    []order.Instrument
	currency order.Asset
	assets   []order.Asset

	seen     int               // records that were booked
	day      time.Time         // that is being traded
	fills    map[string]row    // by instrument, trade and liquidity
	trades   map[uint64]row    // that stand
	clients  map[uint64]string // the clients' ids, by order
	days     map[string][]row
	expected map[string][]row // by query
}

func openOwnVenue(seed uint64) *ownVenue {
	set := must(order.DefaultSet())
	btc, eth := order.Asset{Name: record.MustSymbol("BTC"), Decimals: 8}, order.Asset{Name: record.MustSymbol("ETH"), Decimals: 4}
	v := &ownVenue{
		Rand: rand.New(rand.NewPCG(seed, 1)), memory: gateway.NewMemory(1<<14, 0), now: laketest.Start, terms: set.Instruments[:3],
		currency: order.Asset{Name: record.MustSymbol(set.Currency), Decimals: uint8(set.Decimals)}, assets: []order.Asset{btc, eth},
		day: laketest.Start.UTC().Truncate(24 * time.Hour), fills: make(map[string]row),
		trades: make(map[uint64]row), clients: make(map[uint64]string), days: make(map[string][]row), expected: make(map[string][]row),
	}
	v.Exchange = core.New(gateway.New(v.memory, gateway.Options{HeadroomRecords: -1, Currency: set.Currency, CurrencyDecimals: set.Decimals}))
	for i, pair := range []order.Pair{{Base: btc, BaseLot: 50}, {Base: eth, Quote: btc, BaseLot: 3}} {
		terms := &v.terms[i]
		terms.Options, terms.LongMargin, terms.ShortMargin, terms.Closing, terms.PositionLimit = record.Spot, 1_000_000, 1_000_000, record.CloseHistoryFirst, 0
		terms.Stated = order.Stated{Pair: pair}
	}
	for _, terms := range v.terms {
		must(v.ListInstrument(v.tick(), terms))
	}
	for id := uint64(1); id <= ownAccounts; id++ {
		v.OpenAccount(v.tick(), id)
		v.Deposit(v.tick(), id, 5e13, id)
		for _, a := range v.assets {
			v.MoveAsset(v.tick(), record.TypeDeposit, a.Name, id, 3e13, 0)
		}
	}
	return v
}

func (v *ownVenue) tick() int64 {
	v.now = v.now.Add(time.Second)
	return v.now.UnixNano()
}

func middleOf(terms *order.Instrument) int64 { return (terms.LowerLimit + terms.UpperLimit) / 2 }

// emptyTrade returns an argument for Exchange.Bust, whose type is internal to the exchange.
func emptyTrade[T any](func(int64, *T, bool) core.Busted) *T { return new(T) }

func (v *ownVenue) request() {
	terms, account, asset := &v.terms[v.IntN(len(v.terms))], 1+v.Uint64N(ownAccounts), v.assets[v.IntN(len(v.assets))].Name
	price, volume := middleOf(terms)+v.Int64N(9)-4, 1+v.Int64N(9)
	live, _ := v.LiveOrders(account, terms.Symbol)
	switch n := v.IntN(20); {
	case n < 2 && len(live) > 0:
		v.Cancel(v.tick(), &core.CancelOrder{Instrument: terms.Symbol, Account: account, OrderID: live[v.IntN(len(live))].ID})
	case n < 4 && len(live) > 0:
		v.Amend(v.tick(), &core.AmendOrder{Instrument: terms.Symbol, Account: account, OrderID: live[v.IntN(len(live))].ID, Price: price, Volume: volume})
	case n == 4:
		v.MoveAsset(v.tick(), record.TypeWithdraw, asset, account, volume, 0)
	case n == 5:
		v.AdjustCash(v.tick(), record.CashAdjusted{Account: account, Counterparty: account%ownAccounts + 1, Asset: asset, Volume: -volume})
	case n == 6 && terms.Paired():
		v.bustLast(terms)
	default:
		o := core.NewOrder{Instrument: terms.Symbol, Account: account, Side: []record.Side{record.Buy, record.Sell}[v.IntN(2)], Price: price, Volume: volume}
		o.TimeInForce = []record.TimeInForce{record.GFD, record.GTC, record.GTC, record.IOC}[v.IntN(4)]
		if !terms.Paired() {
			o.Offset = record.Open
		}
		if n < 10 {
			o.Trigger, o.TriggerPrice = record.Rise, middleOf(terms)+v.Int64N(9)
		}
		v.submit(&o)
	}
	v.book()
}

// submit gives an order a client's id: a number, a short text or a long one.
func (v *ownVenue) submit(o *core.NewOrder) {
	n := len(v.memory.Records())
	text := fmt.Sprint([]string{"", "ORD-", "a long name, "}[n%3], n)
	number, isHashed := clientid.Of(text)
	o.ClientOrderID = number
	if isHashed {
		o.Name = text
	}
	if r := v.Submit(v.tick(), o); r.Reason == risk.OK {
		v.clients[r.OrderID] = text
	}
}

func (v *ownVenue) bustLast(terms *order.Instrument) {
	for _, r := range slices.Backward(v.memory.Records()) {
		if r.Instrument == terms.Symbol && r.Type == record.TypeTradeBusted {
			return
		}
		if r.Instrument == terms.Symbol && r.Type == record.TypeTradeExecuted {
			trade := emptyTrade(v.Bust)
			trade.TradeExecuted, trade.Last = *r.TradeExecuted(), middleOf(terms)
			v.Bust(v.tick(), trade, false)
			return
		}
	}
}

func amountOf(a order.Asset, units int64) *big.Rat { return row{"": a.Format(units)}.number("") }

func statementOf(account uint64, asset record.Symbol) string {
	return fmt.Sprintf("from statement(%d, '%s')", account, asset)
}

// add books minor units in the statement of an asset other than the currency.
func (v *ownVenue) add(account uint64, asset order.Asset, column string, units, sign int64) row {
	query := statementOf(account, asset.Name)
	days := v.days[query]
	if len(days) == 0 || !days[len(days)-1].is("day", v.day) {
		opening := new(big.Rat)
		if len(days) > 0 {
			opening = days[len(days)-1].number("closing")
		}
		days = append(days, row{"day": v.day, "opening": opening, "closing": opening, "deposits": 0, "withdrawals": 0, "profit": 0, "exchanged": 0, "fees": 0, "adjustments": 0, "busted_trades": 0})
	}
	day := days[len(days)-1]
	day[column] = new(big.Rat).Add(day.number(column), amountOf(asset, units))
	day["closing"] = new(big.Rat).Add(day.number("closing"), amountOf(asset, sign*units))
	v.days[query] = days
	return day
}

// book computes from the new records. It reads none of the balances that they state.
func (v *ownVenue) book() {
	records := v.memory.Records()
	named := func(name record.Symbol) order.Asset {
		return v.assets[slices.IndexFunc(v.assets, func(a order.Asset) bool { return a.Name == name })]
	}
	for ; v.seen < len(records); v.seen++ {
		switch r := &records[v.seen]; r.Type {
		case record.TypeDeposit, record.TypeWithdraw:
			switch b := r.CashMove(); {
			case b.Volume == 0:
				v.enter(r, "deposit", b.Account, v.currency, b.Amount)["reference"] = b.Reference
			case r.Type == record.TypeDeposit:
				v.add(b.Account, named(b.Asset), "deposits", b.Volume, 1)
				v.enter(r, "deposit", b.Account, named(b.Asset), b.Volume)
			default:
				v.add(b.Account, named(b.Asset), "withdrawals", b.Volume, -1)
				v.enter(r, "withdrawal", b.Account, named(b.Asset), b.Volume)
			}
		case record.TypeCashAdjusted:
			b := r.CashAdjusted()
			v.add(b.Account, named(b.Asset), "adjustments", b.Volume, 1)
			v.enter(r, "adjustment", b.Account, named(b.Asset), b.Volume)
		case record.TypeTradeExecuted, record.TypeTradeBusted:
			b := r.TradeExecuted()
			maker := v.bookSide(r, "maker", b.MakerAccount, b.MakerOrderID, b.TakerSide.Opposite(), b.MakerOffset, b.MakerFee)
			taker := v.bookSide(r, "taker", b.TakerAccount, b.TakerOrderID, b.TakerSide, b.TakerOffset, b.TakerFee)
			v.trades[b.TradeID] = tradeOfSides(maker, taker)
			if r.Type == record.TypeTradeBusted {
				v.expected["from busts"] = append(v.expected["from busts"], v.trades[b.TradeID])
				delete(v.trades, b.TradeID)
			}
		}
	}
}

// enter adds a row to asset_entries.
func (v *ownVenue) enter(r *record.Record, event string, account uint64, asset order.Asset, units int64) row {
	entry := row{"time": time.Unix(0, r.Time), "event": event, "account": account, "asset": asset.Name.String(), "amount": amountOf(asset, units), "trading_day": v.day, "global_seq": r.GlobalSeq}
	v.expected["from asset_entries"] = append(v.expected["from asset_entries"], entry)
	return entry
}

func tradeOfSides(maker, taker row) row {
	trade := taker.with(taker.only("taker_side=side"))
	for _, column := range []string{"account", "order_id", "fee", "fee_asset", "position_effect"} {
		trade["maker_"+column], trade["taker_"+column] = maker[column], taker[column]
	}
	return trade
}

// bookSide returns the side's row in fills.
func (v *ownVenue) bookSide(r *record.Record, liquidity string, account, orderID uint64, side record.Side, offset record.Offset, fee int64) row {
	b := r.TradeExecuted()
	terms := &v.terms[slices.IndexFunc(v.terms, func(t order.Instrument) bool { return t.Symbol == r.Instrument })]
	quote, quantity := v.currency, big.NewRat(b.Volume, 1)
	if !terms.InCurrency() {
		quote = terms.Quote
	}
	if terms.Paired() {
		quantity = amountOf(terms.Base, b.Volume*terms.BaseLot)
	}
	id, sign := fmt.Sprint(r.Instrument, b.TradeID, liquidity), int64(1)
	fill := row{
		"time": time.Unix(0, r.Time), "instrument": r.Instrument.String(), "trade_id": b.TradeID, "order_id": orderID, "account": account, "side": side.String(), "liquidity": liquidity,
		"price": row{"": terms.FormatPrice(b.Price)}.number(""), "quantity": quantity, "fee": amountOf(quote, fee), "fee_asset": quote.Name.String(), "trading_day": v.day, "global_seq": r.GlobalSeq,
		"position_effect": offset.String(), "volume": b.Volume,
	}
	v.fills[id] = fill
	if r.Type == record.TypeTradeBusted {
		delete(v.fills, id)
		sign = -1
	}
	if !terms.Paired() {
		return fill
	}
	fill["base"], fill["quote"] = terms.Base.Name.String(), quote.Name.String()
	bought := sign * b.Volume
	if side == record.Sell {
		bought = -bought
	}
	days := []row{v.add(account, terms.Base, "exchanged", bought*terms.BaseLot, 1)}
	if !terms.InCurrency() {
		v.add(account, quote, "exchanged", -terms.Turnover(b.Price*bought), 1)
		days = append(days, v.add(account, quote, "fees", sign*fee, -1))
	}
	for _, day := range days {
		if sign < 0 && !day.is("last_bust", r.GlobalSeq) {
			day["busted_trades"], day["last_bust"] = day.number("busted_trades").Num().Int64()+1, r.GlobalSeq
		}
	}
	return fill
}

// noteOrders takes the open orders from the exchange itself.
func (v *ownVenue) noteOrders() {
	var open []row
	for _, terms := range v.terms {
		resting := slices.Concat(v.Orders(terms.Symbol, record.Buy), v.Orders(terms.Symbol, record.Sell))
		for account := uint64(1); account <= ownAccounts; account++ {
			live, _ := v.LiveOrders(account, terms.Symbol)
			for _, o := range live {
				r := row{
					"instrument": terms.Symbol.String(), "order_id": o.ID, "account": account, "side": o.Side.String(), "price": row{"": terms.FormatPrice(o.Price)}.number(""),
					"client_order_id": v.clients[o.ID], "remaining": o.Remaining, "remaining_quantity": o.Remaining, "waits": !slices.ContainsFunc(resting, func(in order.Order) bool { return in.ID == o.ID }),
				}
				if terms.Paired() {
					r["remaining_quantity"] = amountOf(terms.Base, o.Remaining*terms.BaseLot)
				}
				open = append(open, r)
			}
		}
	}
	const orders = "select instrument, order_id, account, client_order_id, side, price, remaining, remaining_quantity, waits from orders_at("
	query := orders + quote(show(v.now))
	v.expected[query+", waiting := true)"], v.expected[orders+"waiting := true)"] = open, open
	if inBooks := where(open, func(r row) bool { return r.is("waits", false) }); len(inBooks) > 0 {
		v.expected[query+")"] = inBooks
	}
}

func (v *ownVenue) settle(t *testing.T) {
	var prices []core.SettlementPrice
	for _, terms := range v.terms {
		prices = append(prices, core.SettlementPrice{Instrument: terms.Symbol, Price: middleOf(&terms)})
	}
	if r := v.Settle(v.tick(), uint32(v.day.Year()*10000+int(v.day.Month())*100+v.day.Day()), prices); r.Reason != risk.OK {
		t.Fatalf("%+v", r)
	}
	v.day = v.day.Add(24 * time.Hour)
}

// expectNames adds the answers about clients' ids, accounts and instruments.
func (v *ownVenue) expectNames() {
	var clients, instruments []row
	for id, text := range v.clients {
		clients = append(clients, row{"order_id": id, "client_order_id": text})
	}
	v.expected["select order_id, client_order_id from orders"] = clients
	for _, table := range []string{"order_events", "audit_trail"} {
		v.expected["select distinct order_id, client_order_id from "+table+" where client_order_id is not null"] = clients
	}
	const shortAndNull = "select count(*) n from order_events e join orders o using (order_id) where e.client_order_id is null and length(o.client_order_id) <= 10"
	v.expected[shortAndNull] = []row{{"n": 0}}
	v.expected["select account from accounts"] = []row{{"account": 1}, {"account": 2}, {"account": 3}}
	for _, terms := range v.terms {
		r := row{"instrument": terms.Symbol.String(), "tick_size": row{"": terms.FormatPrice(1)}.number("")}
		if terms.Paired() {
			r["base"], r["quote"], r["lot"] = terms.Base.Name.String(), cmp.Or(terms.Quote.Name.String(), v.currency.Name.String()), amountOf(terms.Base, terms.BaseLot)
		}
		instruments = append(instruments, r)
	}
	v.expected["from instruments"] = instruments
}

// checkCommonView compares all that public has of the cluster "own" with what it has alone.
func checkCommonView(t *testing.T, common, alone *Session) {
	calls := map[string]string{
		"bars": "('1m')", "book_at": "('IF2501')", "find_order": "('ORD-100')", "order_life": "(5)", "statement": "(2)", "asset_statement": "(2, 'ETH')",
	}
	for name, r := range relations() {
		isOfEngines := name == "transactions"
		if strings.HasPrefix(name, constantPrefix) || strings.HasPrefix(name, storedPrefix) || isOfEngines {
			continue
		}
		query := "from " + name
		if r.macro != nil {
			query += cmp.Or(calls[name], "()")
		}
		_, want, err := rowsOf(t, alone, query)
		if err != nil {
			t.Errorf("%s: %v", query, err)
		}
		columns, got, err := rowsOf(t, common, query+" where cluster = 'own'")
		texts := func(rows []row) (all []string) {
			for _, r := range rows {
				all = append(all, key(row{"cluster": "own", "currency": "CNY"}.with(r), strings.Join(columns, " ")))
			}
			return slices.Sorted(slices.Values(all))
		}
		if err != nil || !slices.Equal(texts(got), texts(want)) {
			t.Errorf("%s in the common view: %v\n got %.400s\nwant %.400s", query, err, fmt.Sprint(texts(got)), fmt.Sprint(texts(want)))
		}
	}
}

func TestFillsOrdersAndStatementsOfOurExchange(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := openOwnVenue(3)
	for range 2 {
		for range 300 {
			v.request()
		}
		v.noteOrders()
		v.settle(t)
		v.noteOrders()
	}
	const ofSecond = "from fills where account = '2' and fee_asset = 'BTC'"
	for _, r := range v.fills {
		v.expected["from fills"] = append(v.expected["from fills"], r)
		if r.is("account", 2) && r.is("fee_asset", "BTC") && !r.is("fee", 0) {
			v.expected[ofSecond] = append(v.expected[ofSecond], r)
		}
	}
	v.expected["from trades"] = slices.Collect(maps.Values(v.trades))
	v.expectNames()
	account, _ := v.Account(2)
	for _, owned := range account.Assets {
		days := v.days[statementOf(2, owned.Name)]
		v.expected[statementOf(2, owned.Name)] = days
		if last := days[len(days)-1]; !last.is("closing", amountOf(owned.Asset, owned.Balance)) || days[0].is("busted_trades", 0) {
			t.Errorf("the model has the days %v, and the exchange the balance %d", days, owned.Balance)
		}
	}
	shards := laketest.StartShards(t, 1)
	shards.Store(t, v.memory.Records())
	lake := exported(t, shards, t.TempDir())
	m := &model{expected: v.expected}
	m.check(t, "shards", openEngine(t, Config{Client: shards.Client}), "")
	ofLake := openEngine(t, Config{Lake: lake})
	m.check(t, "lake", ofLake, "from (fills|trades|orders)$|client_order_id is not null")

	_, _, other := tradingCluster(t, "spot", "USD", "0.01", 2)
	c, _ := commonView(t, other, clusters.Cluster{Name: "own", Lake: lake.Root()})
	common := must(c.engine.Session(t.Context()))
	defer common.Close()
	checkCommonView(t, common, ofLake)
	alone := connectTo(t, Config{Lake: lake})
	const amounts = "select day, opening::decimal(38, 12), exchanged::decimal(38, 12), fees::decimal(38, 12), closing::decimal(38, 12) from "
	expect(t, alone, map[string]string{amounts + "statement(2, 'CNY')": answer(t, alone, amounts+"statement(2)")})
	for _, query := range []string{
		amounts + "statement(2, 'BTC') where true", "select count(*), sum(remaining_quantity)::float8 from orders_at('2100-01-01', true) where true",
		"select count(*), sum(fee)::float8, sum(quantity)::float8 from fills where account = '2'",
	} {
		expect(t, c, map[string]string{query + " and cluster = 'own'": answer(t, alone, query)})
	}
	expect(t, c, map[string]string{
		"select trade_id, fee::float8, fee_asset from fills where account = '2' and cluster = 'spot' order by 1": "1 0.01 USD; 2 0.01 USD; 3 0.01 USD",
		"select count(*) from statement('desk-1')":                                                               "0",
	})
}

// crowd amends or submits an order at one of three prices. Many are icebergs, and most outlive a settlement.
func (v *ownVenue) crowd(terms *order.Instrument) {
	account, price, volume := 1+v.Uint64N(ownAccounts), middleOf(terms)+v.Int64N(3)-1, 1+v.Int64N(20)
	live, _ := v.LiveOrders(account, terms.Symbol)
	if len(live) > 0 && v.IntN(4) == 0 {
		v.Amend(v.tick(), &core.AmendOrder{Instrument: terms.Symbol, Account: account, OrderID: live[v.IntN(len(live))].ID, Price: price * v.Int64N(2), Open: volume})
		return
	}
	v.submit(&core.NewOrder{
		Instrument: terms.Symbol, Account: account, Side: []record.Side{record.Buy, record.Sell}[v.IntN(2)], Offset: record.Open, Price: price, Volume: volume,
		Display: min(volume, v.Int64N(5)), TimeInForce: []record.TimeInForce{record.GFD, record.GTC, record.GTC}[v.IntN(3)],
	})
}

func TestTheQueuesOfOurExchangeAreItsOwn(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	v := openOwnVenue(5)
	terms := &v.terms[2]
	var moments []string
	var queues []row
	for step := 1; step <= 400; step++ {
		v.crowd(terms)
		if phase, begins := map[int]record.Phase{10: record.Auction, 20: record.Continuous}[step%25]; begins {
			if r := v.SetPhase(v.tick(), terms.Symbol, calendar.Phase{Now: phase}); r.Reason != risk.OK {
				t.Fatalf("%+v", r)
			}
		}
		if step%100 == 0 {
			v.settle(t)
		}
		if step%4 != 0 {
			continue
		}
		moments = append(moments, show(v.now))
		places := make(map[string]int)
		for _, o := range slices.Concat(v.Orders(terms.Symbol, record.Buy), v.Orders(terms.Symbol, record.Sell)) {
			level := fmt.Sprint(o.Side, o.Price)
			places[level]++
			queues = append(queues, row{"i": len(moments), "order_id": o.ID, "remaining": o.Remaining, "place": places[level]})
		}
	}
	shards := laketest.StartShards(t, 1)
	shards.Store(t, v.memory.Records())
	query := "select i, order_id, remaining, rank() over (partition by i, side, price order by queue_seq) as place from unnest(" + list(moments) + ") with ordinality m(moment, i), orders_at(moment)"
	m := &model{expected: map[string][]row{query: queues}}
	m.check(t, "shards", openEngine(t, Config{Client: shards.Client}), "")
}

func TestClientsOfOurExchangeSeeTheirOwnIDs(t *testing.T) {
	long.Scenario(t)
	v := openOwnVenue(1)
	terms := &v.terms[slices.IndexFunc(v.terms, func(terms order.Instrument) bool { return !terms.Paired() })]
	enter := func(account uint64, side record.Side, volume int64) uint64 {
		o := core.NewOrder{Instrument: terms.Symbol, Account: account, ClientOrderID: account, Side: side, Offset: record.Open, Price: middleOf(terms), Volume: volume}
		return v.Submit(v.tick(), &o).OrderID
	}
	resting := enter(1, record.Buy, 9)
	enter(2, record.Sell, 1)
	shown := func(records []record.Record) *Conn {
		shards := laketest.StartShards(t, 1)
		shards.Store(t, records)
		return connectTo(t, Config{Client: shards.Client})
	}
	expect(t, shown(corrected.Append(v.memory.Records())), map[string]string{
		"select client_order_id, client_order_text from rejections where not only_counted": "it's  mine",
	})

	const name = "the name of an amend"
	number, _ := clientid.Of(name)
	v.Amend(v.tick(), &core.AmendOrder{Instrument: terms.Symbol, Account: 1, OrderID: resting, ClientOrderID: number, Name: name, Volume: 5})
	expect(t, shown(v.memory.Records()), map[string]string{"select client_order_id, remaining from orders_at()": name + " 4"})
}

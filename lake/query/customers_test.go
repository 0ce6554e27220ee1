//go:build linux

package query

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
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

	seen     int            // records that were booked
	day      time.Time      // that is being traded
	fills    map[string]row // by instrument, trade and liquidity
	days     map[string][]row
	expected map[string][]row // by query
}

func openOwnVenue(seed uint64) *ownVenue {
	set := must(order.DefaultSet())
	btc, eth := order.Asset{Name: record.MustSymbol("BTC"), Decimals: 8}, order.Asset{Name: record.MustSymbol("ETH"), Decimals: 4}
	v := &ownVenue{
		Rand: rand.New(rand.NewPCG(seed, 1)), memory: gateway.NewMemory(1<<14, 0), now: laketest.Start, terms: set.Instruments[:3],
		currency: order.Asset{Name: record.MustSymbol(set.Currency), Decimals: uint8(set.Decimals)}, assets: []order.Asset{btc, eth},
		day: laketest.Start.UTC().Truncate(24 * time.Hour), fills: make(map[string]row), days: make(map[string][]row), expected: make(map[string][]row),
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
		v.Submit(v.tick(), &o)
	}
	v.book()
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
			case r.Type == record.TypeDeposit:
				v.add(b.Account, named(b.Asset), "deposits", b.Volume, 1)
			default:
				v.add(b.Account, named(b.Asset), "withdrawals", b.Volume, -1)
			}
		case record.TypeCashAdjusted:
			v.add(r.CashAdjusted().Account, named(r.CashAdjusted().Asset), "adjustments", r.CashAdjusted().Volume, 1)
		case record.TypeTradeExecuted, record.TypeTradeBusted:
			b := r.TradeExecuted()
			v.bookSide(r, "maker", b.MakerAccount, b.MakerOrderID, b.TakerSide.Opposite(), b.MakerFee)
			v.bookSide(r, "taker", b.TakerAccount, b.TakerOrderID, b.TakerSide, b.TakerFee)
		}
	}
}

func (v *ownVenue) bookSide(r *record.Record, liquidity string, account, orderID uint64, side record.Side, fee int64) {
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
	v.fills[id] = row{
		"time": time.Unix(0, r.Time), "instrument": r.Instrument.String(), "trade_id": b.TradeID, "order_id": orderID, "account": account, "side": side.String(), "liquidity": liquidity,
		"price": row{"": terms.FormatPrice(b.Price)}.number(""), "quantity": quantity, "fee": amountOf(quote, fee), "fee_asset": quote.Name.String(), "trading_day": v.day, "global_seq": r.GlobalSeq,
	}
	if r.Type == record.TypeTradeBusted {
		delete(v.fills, id)
		sign = -1
	}
	if !terms.Paired() {
		return
	}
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
					"remaining": o.Remaining, "remaining_quantity": o.Remaining, "waits": !slices.ContainsFunc(resting, func(in order.Order) bool { return in.ID == o.ID }),
				}
				if terms.Paired() {
					r["remaining_quantity"] = amountOf(terms.Base, o.Remaining*terms.BaseLot)
				}
				open = append(open, r)
			}
		}
	}
	query := "select instrument, order_id, account, side, price, remaining, remaining_quantity, waits from orders_at(" + quote(show(v.now))
	v.expected[query+", waiting := true)"] = open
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
	m.check(t, "lake", openEngine(t, Config{Lake: lake}), "from fills$")

	_, _, other := tradingCluster(t, "spot", "USD", "0.01", 2)
	c, _ := commonView(t, other, clusters.Cluster{Name: "own", Lake: lake.Root()})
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
		"select trade_id, fee::float8, fee_asset from fills where account = '2' and cluster = 'spot' order by 1": "spot1 0.01 USD; spot2 0.01 USD; spot3 0.01 USD",
		"select count(*) from statement('desk-1')":                                                               "0",
	})
}

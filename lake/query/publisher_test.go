//go:build linux

package query

// This file publishes random transactions of another engine. model_test.go says what SQL must make of them.

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/record"
)

const largest = 999_999_999_999_999_999 // of lots, prices and amounts

// published is an entry of a transaction.
type published struct {
	at    time.Time
	entry ch.Entry
	pairs map[string]ch.Pair // as they were listed by then
}

// engine publishes random entries, and remembers them.
type engine struct {
	*rand.Rand
	t       *testing.T
	w       *ch.Writer
	minor   ch.Decimal
	large   bool // it uses the largest values
	details bool // it uses long names, assets, texts, busts and changes of a tick
	stated  bool // it also states quantities, leaves values out, and has stops and fields

	names        []string
	pairs        map[string]ch.Pair
	listings     []ch.Pair
	clock        time.Time
	sequence     uint64
	transactions []row
	events       []published
	trades       []ch.Trade
}

func pick[T any](e *engine, from ...T) T { return from[e.IntN(len(from))] }

func (e *engine) list(p ch.Pair) {
	if err := e.w.ListPairs(e.t.Context(), p); err != nil {
		e.t.Fatal(err)
	}
	if _, known := e.pairs[p.Instrument]; !known {
		e.names = append(e.names, p.Instrument)
	}
	e.pairs[p.Instrument], e.listings = p, append(e.listings, p)
}

// publish publishes n transactions. Some share their time, and some are late by seconds or by a day.
func (e *engine) publish(n int) {
	for range n {
		e.clock = e.clock.Add(pick(e, 0, 0, 1, time.Microsecond, 7*time.Second))
		at := e.clock.Add(-pick(e, 0, 0, 0, 0, 0, 0, 0, 0, 3*time.Second, 20*time.Second))
		if e.IntN(25) == 0 {
			at = at.Add(-24 * time.Hour)
		}
		entries := make([]ch.Entry, 1+e.IntN(4))
		for i := range entries {
			entries[i] = e.entry()
			if e.stated {
				entries[i] = e.asSent(entries[i])
			}
			e.events = append(e.events, published{at, entries[i], maps.Clone(e.pairs)})
		}
		e.sequence += pick[uint64](e, 1, 1, 1, 5)
		if err := e.w.PublishAt(e.sequence, at, entries...); err != nil {
			e.t.Fatalf("%+v: %v", entries, err)
		}
		e.transactions = append(e.transactions, row{"sequence": e.sequence, "time": at})
	}
	if err := e.w.WaitDurable(e.t.Context()); err != nil {
		e.t.Fatal(err)
	}
}

// id returns one of a few ids, so that they recur within and across instruments.
func (e *engine) id() uint64 {
	if e.large && e.IntN(8) == 0 {
		return math.MaxInt64
	}
	return 1 + e.Uint64N(5)
}

func (e *engine) optionalID() uint64 { return pick(e, 0, e.id(), e.id()) }

// chinese is the longest name. It needs two notes, and a bound in a file's statistics cuts a character of it.
const chinese = "币安人生币安人生币安人生币安人生币安人生USDT"

const longAsset = "A-LONG-ASSET.016"

const uuid, longText = "3f2b8c1e-7a44-4d0b-9c55-0e6f1a2b3c4d", "订单 it's a text that needs two pieces, 订单订单订单订单订单订单 "

// withText returns an id as a number or as a text. With stated, a number may have a text too.
func (e *engine) withText(id uint64) (uint64, string) {
	if !e.details || e.IntN(3) > 0 {
		return id, ""
	}
	switch number, text := pick(e, 0, 0, id), pick(e, uuid, longText, "007"); {
	case number == 0:
		return 0, text
	case e.stated:
		return id, fmt.Sprint("label-", id)
	}
	return id, ""
}

func (e *engine) clientID() (uint64, string) {
	id, text := e.withText(e.optionalID())
	return id, strings.Replace(text, longText, "ORD-1", 1)
}

func (e *engine) data() string {
	if !e.details {
		return ""
	}
	return pick(e, "", "", "", "\x00\xff'", strings.Repeat("\x00\x01\xfe!", ch.DataBytesMax/4))
}

func (e *engine) asset() string {
	if !e.details {
		return ""
	}
	return pick(e, "", "", currency, "BTC", longAsset, chinese)
}

func (e *engine) lots() int64 {
	if e.large && e.IntN(2) == 0 {
		return largest
	}
	return 1 + e.Int64N(9)
}

// multiple returns a multiple of a step, which may be zero or negative.
func (e *engine) multiple(step ch.Decimal) ch.Decimal {
	n := e.Int64N(5) - 1
	if e.large && e.IntN(4) == 0 {
		n = pick[int64](e, 1, -1) * (largest / step.Units)
	}
	return ch.Decimal{Units: n * step.Units, Scale: step.Scale}
}

func (e *engine) price(instrument string) ch.Decimal {
	tick := e.pairs[instrument].Tick
	if instrument == changing && e.large { // the largest multiple of its first tick has too many digits in its last unit
		return ch.Decimal{Units: (1 + e.Int64N(3)) * tick.Units, Scale: tick.Scale}
	}
	if price := e.multiple(tick); price.Units != 0 {
		return price
	}
	return ch.MustDecimal("0.0")
}

func (e *engine) amount(asset string) ch.Decimal {
	if asset == "" {
		return e.multiple(e.minor)
	}
	return e.multiple(ch.Decimal{Units: 1, Scale: pick[uint8](e, 0, 8, 18)})
}

// money returns an amount of an update. Only an engine with stated leaves some out.
func (e *engine) money() ch.Decimal {
	if e.stated && e.IntN(4) == 0 {
		return ch.Decimal{}
	}
	return cmp.Or(e.amount(""), ch.MustDecimal("0.0"))
}

// fee returns an amount and its asset. Only an engine with stated says that a fee in the currency is 0, or names an asset alone.
func (e *engine) fee(asset string) (ch.Decimal, string) {
	switch amount := e.amount(asset); {
	case e.stated && e.IntN(4) == 0:
		return ch.Decimal{}, asset
	case e.stated, amount.Units != 0:
		return amount, asset
	case asset == "", asset == currency:
		return ch.Decimal{}, ""
	}
	return ch.MustDecimal("0.0"), asset
}

func (e *engine) entry() ch.Entry {
	name, side, offset := pick(e, e.names...), pick(e, ch.Buy, ch.Sell), pick(e, append(record.Offsets(), 0)...)
	id, idText := e.withText(e.id())
	client, clientText := e.clientID()
	account, accountText := e.withText(e.optionalID())
	holder, holderText := e.withText(e.id())
	kinds := 14
	if e.details {
		kinds = 20
	}
	switch n := e.IntN(kinds); {
	case n < 4:
		return ch.Order{
			Instrument: name, ID: id, ClientOrderID: client, Account: account, Price: e.price(name), Volume: e.lots(), Side: side, Offset: offset,
			Kind: pick(e, 0, 0, ch.Limit, ch.PostOnly, ch.Market), TimeInForce: pick(e, append(record.TimesInForce(), 0, 0, 0, 0)...),
			IDText: idText, ClientOrderText: clientText, AccountText: accountText, Data: e.data(),
		}
	case n < 6:
		return ch.Cancel{
			Instrument: name, OrderID: id, ClientOrderID: client, Account: account, Price: pick(e, ch.Decimal{}, e.price(name)), Volume: pick(e, 1, e.lots()),
			Side: side, Offset: offset, Reason: pick(e, append(record.CancelReasons(), 0)...),
			OrderText: idText, ClientOrderText: clientText, AccountText: accountText, Data: e.data(),
		}
	case n < 8:
		return ch.Amend{
			Instrument: name, OrderID: id, ClientOrderID: client, Account: account, Price: e.price(name), Volume: e.lots(), Side: side, Offset: offset,
			OldPrice: pick(e, ch.Decimal{}, e.price(name)), OldVolume: pick(e, 0, e.lots()), KeptPriority: pick(e, true, false),
			OrderText: idText, ClientOrderText: clientText, AccountText: accountText, Data: e.data(),
		}
	case n < 11:
		return e.trade(name)
	case n < 13:
		u := ch.AccountUpdate{
			Instrument: name, Account: holder, Balance: e.money(), Frozen: e.money(), Margin: e.money(), Realised: e.money(), Fees: e.money(),
			Long: pick(e, 0, e.lots()), Short: pick(e, 0, e.lots()), AccountText: holderText, Data: e.data(),
		}
		statesZeros := !e.stated || e.IntN(2) == 0
		u.LongIsZero, u.ShortIsZero = statesZeros && u.Long == 0, statesZeros && u.Short == 0
		return u
	case n < 14:
		return ch.Account{ID: e.id(), Participant: "acme"}
	case n < 15 && len(e.trades) > 0:
		return ch.Bust(pick(e, e.trades...))
	case n < 18:
		asset := e.asset()
		return ch.Balance{Account: holder, Asset: asset, Total: e.amount(asset), Locked: e.amount(asset), AccountText: holderText, Data: e.data()}
	}
	d := ch.Deposit{Account: holder, Asset: e.asset(), Amount: ch.Decimal{Units: e.lots(), Scale: pick[uint8](e, 0, 8, 18)}, AccountText: holderText, Data: e.data()}
	d.Reference, d.ReferenceText = e.withText(e.optionalID())
	return pick[ch.Entry](e, d, ch.Withdrawal(d))
}

func (e *engine) trade(name string) ch.Trade {
	t := ch.Trade{
		Instrument: name, Price: e.price(name), Volume: pick(e, 1, e.lots(), e.lots()), TakerSide: pick(e, ch.Buy, ch.Sell), Data: e.data(),
		MakerOffset: pick(e, 0, record.Open), TakerOffset: pick(e, 0, ch.Reduce), MakerFeeAsset: e.asset(), TakerFeeAsset: e.asset(),
	}
	if e.details && e.IntN(5) == 0 {
		t.TakerSide = 0
	}
	t.MakerFee, t.MakerFeeAsset = e.fee(t.MakerFeeAsset)
	t.TakerFee, t.TakerFeeAsset = e.fee(t.TakerFeeAsset)
	t.ID, t.IDText = e.withText(e.id())
	t.MakerOrderID, t.MakerOrderText = e.withText(e.optionalID())
	t.TakerOrderID, t.TakerOrderText = e.withText(e.optionalID())
	t.MakerAccount, t.MakerAccountText = e.withText(e.optionalID())
	t.TakerAccount, t.TakerAccountText = e.withText(e.optionalID())
	switch namesBoth := numberOf(t.MakerAccount, t.MakerAccountText) != 0 && numberOf(t.TakerAccount, t.TakerAccountText) != 0; {
	case t.TakerSide != 0:
	case e.stated:
		t.NoTaker = e.IntN(2) == 0
		t.TakerSideUnknown = !t.NoTaker
	default:
		t.NoTaker = namesBoth
	}
	if e.stated && e.IntN(2) == 0 {
		t.Volume, t.Quantity, t.Price, t.Fields = 0, e.anyQuantity(), e.anyPrice(), e.fields()
	}
	e.trades = append(e.trades, t)
	return t
}

func (e *engine) anyQuantity() ch.Decimal {
	return ch.MustDecimal(pick(e, "1", "2", "9", "0.3", "0.7", "2.50"))
}
func (e *engine) anyPrice() ch.Decimal { return ch.MustDecimal(pick(e, "0", "5", "5", "-0.125")) }

func (e *engine) fields() ch.Fields {
	return pick(e, "", ch.FieldsOf(map[string]string{"tier": "vip", "é": `"`}))
}

// asSent turns some events of orders into stops and triggers, and some into those with quantities.
func (e *engine) asSent(entry ch.Entry) ch.Entry {
	var none ch.Decimal
	isStated := e.IntN(3) > 0
	switch v := entry.(type) {
	case ch.Order:
		isTrigger := e.IntN(3) == 0
		v.Fields = e.fields()
		if !isTrigger && e.IntN(3) == 0 {
			v.Trigger, v.TriggerPrice = record.Rise, e.price(v.Instrument)
		}
		if isStated {
			v.Volume, v.Quantity, v.Price = 0, pick(e, none, e.anyQuantity(), e.anyQuantity()), pick(e, none, e.anyPrice(), e.anyPrice())
		}
		if isTrigger {
			return ch.Triggered(v)
		}
		return v
	case ch.Amend:
		if isStated {
			v.Volume, v.OldVolume, v.Side = 0, 0, pick(e, 0, v.Side)
			v.Quantity, v.Price = pick(e, none, e.anyQuantity()), pick(e, none, e.anyPrice())
		}
		return v
	case ch.Cancel:
		v.Side = pick(e, 0, v.Side)
		if isStated {
			v.Volume, v.Quantity = 0, pick(e, none, e.anyQuantity(), ch.MustDecimal("0.1"))
		}
		return v
	}
	return entry
}

// row is a row of a result. A column that it lacks is null.
type row map[string]any

func (r row) with(more row) row {
	out := make(row, len(r)+len(more))
	for _, from := range []row{r, more} {
		for column, v := range from {
			out[column] = v
		}
	}
	return out
}

// only returns some columns. "a=b" is the column b under the name a.
func (r row) only(columns string) row {
	out := make(row)
	for _, column := range strings.Fields(columns) {
		to, from, renamed := strings.Cut(column, "=")
		if !renamed {
			from = to
		}
		out[to] = r[from]
	}
	return out
}

func (r row) is(column string, v any) bool { return show(r[column]) == show(v) }
func (r row) at() time.Time                { return r["time"].(time.Time) }

// number returns the value of a column, and 0 for null.
func (r row) number(column string) *big.Rat {
	n, ok := new(big.Rat).SetString(show(r[column]))
	if !ok {
		return new(big.Rat)
	}
	return n
}

// show returns the same text for equal values of the model and of DuckDB.
func show(v any) string {
	switch v := v.(type) {
	case nil:
		return "NULL"
	case time.Time:
		return v.UTC().Format("2006-01-02 15:04:05.000000")
	case []byte:
		return string(v)
	case string:
		return v
	case *big.Rat:
		return v.RatString()
	}
	if n, ok := new(big.Rat).SetString(fmt.Sprint(v)); ok {
		return n.RatString()
	}
	return fmt.Sprint(v)
}

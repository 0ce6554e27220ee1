//go:build linux

package countinghouse

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/record"
)

// Entry is a part of a transaction: a [Trade], [Bust], [Order], [Cancel], [Amend], [AccountUpdate], [Deposit],
// [Withdrawal], [Balance] or [Account], or a pointer to one. Ids go up to 2^63-1, and 0 means none.
type Entry interface{ entry() }

func (Trade) entry()         {}
func (Order) entry()         {}
func (Cancel) entry()        {}
func (Amend) entry()         {}
func (AccountUpdate) entry() {}
func (Account) entry()       {}
func (Bust) entry()          {}
func (Deposit) entry()       {}
func (Withdrawal) entry()    {}
func (Balance) entry()       {}

// Account gives a new account to a participant, whose followers see its events from this transaction on. The owner
// never changes: another one is refused with ErrConflict. Other accounts need no entry.
type Account struct {
	ID          uint64 // TextID gives that of a textual account
	Participant string
}

// What the lake's columns hold exactly.
const (
	decimalsMax = 12
	digitsMax   = decimal.DigitsMax
	unitsMax    = 999_999_999_999_999_999
)

type money struct {
	currency [8]byte
	decimals uint8
}

func moneyOf(currency string, minorUnit Decimal) (m money, err error) {
	if _, err := record.MakeSymbol(currency); err != nil || copy(m.currency[:], currency) < len(currency) {
		return m, fmt.Errorf("%w: Currency %q: use 1 to %d letters or digits", ErrInvalid, currency, len(m.currency))
	}
	for ; m.decimals <= decimalsMax; m.decimals++ {
		if minorUnit.Cmp(Decimal{1, m.decimals}) == 0 {
			return m, nil
		}
	}
	return m, fmt.Errorf("%w: MinorUnit %s: use 1, 0.1, 0.01 and so on, with at most %d decimals", ErrInvalid, minorUnit, decimalsMax)
}

func (m money) String() string {
	return Decimal{1, m.decimals}.String() + " " + strings.TrimRight(string(m.currency[:]), "\x00")
}

// encoder turns entries into records. It stages a whole transaction, so that one bad entry leaves no trace of the others.
type encoder struct {
	money    money
	streams  map[string]*stream
	accounts *stream
	current  *stream // of the last entry with an instrument

	slots   []record.Record // the staged records, without numbers and times, and then zeros
	staged  []*stream       // of each staged record
	planned int             // the transaction's records as far as they are known; slots has room for them and a mark
	turn    uint64          // counts the transactions
	fault   error           // the first one in the transaction

	repeats    bool // the transaction is stored already
	inAccounts bool // it has a record in the account stream
	hasAssets  bool // some transaction had an AssetEntry there
}

// begin starts a transaction of n entries and perhaps a mark. It stages them in the outbox's upcoming slots if they fit,
// which saves a copy. The transaction must be committed or discarded.
func (e *encoder) begin(upcoming []record.Record, n int) {
	if len(upcoming) <= n {
		upcoming = make([]record.Record, n+1)
	}
	e.slots, e.staged, e.planned, e.turn, e.fault = upcoming, e.staged[:0], n, e.turn+1, nil
	e.inAccounts = false
}

func (e *encoder) discard() { clear(e.slots[:len(e.staged)]) }

// encode stages entries. It calls no method of them, which would move them to the heap.
func (e *encoder) encode(entries []Entry) error {
	for i, entry := range entries {
		before := len(e.staged)
		switch v := entry.(type) {
		case Trade:
			e.trade(&v, record.TypeTradeExecuted)
		case *Trade:
			e.trade(v, record.TypeTradeExecuted)
		case Order:
			e.order(&v)
		case *Order:
			e.order(v)
		case Cancel:
			e.cancel(&v)
		case *Cancel:
			e.cancel(v)
		case Amend:
			e.amend(&v)
		case *Amend:
			e.amend(v)
		case AccountUpdate:
			e.update(&v)
		case *AccountUpdate:
			e.update(v)
		case Account:
			e.account(&v)
		case *Account:
			e.account(v)
		case Bust:
			e.bust(&v)
		case *Bust:
			e.bust(v)
		case Deposit:
			e.transfer(&v, record.AssetDeposit)
		case *Deposit:
			e.transfer(v, record.AssetDeposit)
		case Withdrawal:
			e.transfer((*Deposit)(&v), record.AssetWithdrawal)
		case *Withdrawal:
			e.transfer((*Deposit)(v), record.AssetWithdrawal)
		case Balance:
			e.balance(&v)
		case *Balance:
			e.balance(v)
		}
		if len(e.staged) == before {
			e.refuse("it is nil, or of an unknown type")
		}
		if e.fault != nil {
			return fmt.Errorf("entry %d: %w", i, e.fault)
		}
	}
	return nil
}

func (e *encoder) refuse(format string, args ...any) {
	e.fault = cmp.Or(e.fault, fmt.Errorf(format, args...))
}

func (e *encoder) stage(s *stream, t record.Type) *record.Record {
	r := &e.slots[len(e.staged)]
	r.Begin(t)
	r.Instrument = s.symbol
	e.staged = append(e.staged, s)
	return r
}

func (e *encoder) isCurrent(instrument string) bool {
	return e.current != nil && e.current.name == instrument
}

// find makes an instrument the current one.
func (e *encoder) find(instrument string) bool {
	if e.current = e.streams[instrument]; e.current == nil {
		e.refuse("instrument %.80q is not listed: list it first", strings.Clone(instrument))
	}
	return e.current != nil
}

// stateUnit precedes each record with a price.
func (e *encoder) stateUnit() {
	if e.current.finer {
		e.stageUnit(e.current, e.current.unit)
	}
}

func (e *encoder) trade(t *Trade, kind record.Type) {
	if t == nil || !e.isCurrent(t.Instrument) && !e.find(t.Instrument) {
		return
	}
	e.stateUnit()
	b := e.stage(e.current, kind).TradeExecuted()
	if t.TakerSide > Sell {
		e.refuse("its side is neither buy nor sell")
	}
	b.TakerSide, b.MakerOffset, b.TakerOffset = t.TakerSide, e.offset(t.MakerOffset), e.offset(t.TakerOffset)
	b.Price, b.Volume = e.ticks("Price", t.Price), e.lots("Volume", t.Volume, 1)
	if b.Price == 0 {
		e.requirePrice(t.Price)
	}
	if t.hasDetails() {
		e.stageDetails(t)
		return
	}
	e.checkIDs(t.ID, t.MakerOrderID|t.TakerOrderID|t.MakerAccount|t.TakerAccount)
	b.TradeID, b.MakerOrderID, b.TakerOrderID, b.MakerAccount, b.TakerAccount = t.ID, t.MakerOrderID, t.TakerOrderID, t.MakerAccount, t.TakerAccount
	if b.MakerFee, b.TakerFee = t.MakerFee.Units, t.TakerFee.Units; !e.minor(t.MakerFee) || !e.minor(t.TakerFee) {
		b.MakerFee, b.TakerFee = e.amount("MakerFee", t.MakerFee), e.amount("TakerFee", t.TakerFee)
	}
}

func (e *encoder) bust(b *Bust) {
	e.trade((*Trade)(b), record.TypeTradeBusted)
}

func (e *encoder) order(o *Order) {
	if o == nil || !e.isCurrent(o.Instrument) && !e.find(o.Instrument) {
		return
	}
	e.stateUnit()
	ids, hasTexts := orderIDs{o.ID, o.ClientOrderID, o.Account}, len(o.IDText)|len(o.ClientOrderText)|len(o.AccountText)|len(o.Data) != 0
	if hasTexts {
		ids = e.stageOrderName(ids, o.IDText, o.ClientOrderText, o.AccountText)
	} else {
		e.checkIDs(o.ID, o.ClientOrderID|o.Account)
	}
	b := e.stage(e.current, record.TypeOrderInsert).OrderInsert()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	b.Side, b.Offset, b.Kind, b.TimeInForce = e.side(o.Side), e.offset(o.Offset), cmp.Or(o.Kind, Limit), cmp.Or(o.TimeInForce, GTC)
	b.Price, b.Volume = e.ticks("Price", o.Price), e.lots("Volume", o.Volume, 1)
	if b.Price == 0 && b.Kind.Priced() {
		e.requirePrice(o.Price)
	}
	if e.current.perTick > 1 {
		e.requireTick(o.Price, b.Price)
	}
	if !b.Kind.Known() || b.TimeInForce > record.GTD {
		e.refuse("its kind %s or its time in force %s is unknown", b.Kind, b.TimeInForce)
	}
	if hasTexts {
		e.stageTexts("IDText", o.IDText, o.AccountText, o.Data)
	}
}

func (e *encoder) cancel(c *Cancel) {
	if c == nil || !e.isCurrent(c.Instrument) && !e.find(c.Instrument) {
		return
	}
	e.stateUnit()
	ids, hasTexts := orderIDs{c.OrderID, c.ClientOrderID, c.Account}, len(c.OrderText)|len(c.ClientOrderText)|len(c.AccountText)|len(c.Data) != 0
	if hasTexts {
		ids = e.stageOrderName(ids, c.OrderText, c.ClientOrderText, c.AccountText)
	} else {
		e.checkIDs(c.OrderID, c.ClientOrderID|c.Account)
	}
	b := e.stage(e.current, record.TypeOrderCancel).OrderCancel()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	b.Side, b.Offset, b.Reason = e.side(c.Side), e.offset(c.Offset), cmp.Or(c.Reason, record.CancelByUser)
	b.Price, b.Volume = e.ticks("Price", c.Price), e.lots("Volume", c.Volume, 1)
	if !b.Reason.Known() {
		e.refuse("Reason %s is unknown", b.Reason)
	}
	if hasTexts {
		e.stageTexts("OrderText", c.OrderText, c.AccountText, c.Data)
	}
}

func (e *encoder) amend(a *Amend) {
	if a == nil || !e.isCurrent(a.Instrument) && !e.find(a.Instrument) {
		return
	}
	e.stateUnit()
	ids, hasTexts := orderIDs{a.OrderID, a.ClientOrderID, a.Account}, len(a.OrderText)|len(a.ClientOrderText)|len(a.AccountText)|len(a.Data) != 0
	if hasTexts {
		ids = e.stageOrderName(ids, a.OrderText, a.ClientOrderText, a.AccountText)
	} else {
		e.checkIDs(a.OrderID, a.ClientOrderID|a.Account)
	}
	b := e.stage(e.current, record.TypeOrderAmend).OrderAmend()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	if b.Side, b.Offset = e.side(a.Side), e.offset(a.Offset); a.KeptPriority {
		b.KeptPriority = 1
	}
	b.Price, b.Volume = e.ticks("Price", a.Price), e.lots("Volume", a.Volume, 1)
	e.requirePrice(a.Price)
	b.OldPrice, b.OldVolume = e.ticks("OldPrice", a.OldPrice), e.lots("OldVolume", a.OldVolume, 0)
	if e.current.perTick > 1 && b.OldPrice != 0 && b.OldPrice != b.Price { // an order may keep a price on an earlier tick
		e.requireTick(a.Price, b.Price)
	}
	if hasTexts {
		e.stageTexts("OrderText", a.OrderText, a.AccountText, a.Data)
	}
}

func (e *encoder) update(u *AccountUpdate) {
	if u == nil || !e.isCurrent(u.Instrument) && !e.find(u.Instrument) {
		return
	}
	b := e.stage(e.current, record.TypeAccountUpdate).AccountUpdate()
	b.Account, b.LongToday, b.ShortToday = u.Account, e.lots("Long", u.Long, 0), e.lots("Short", u.Short, 0)
	if e.minor(u.Balance) && e.minor(u.Frozen) && e.minor(u.Margin) && e.minor(u.Realised) && e.minor(u.Fees) {
		b.Balance, b.Frozen, b.Margin, b.Realised, b.Fees = u.Balance.Units, u.Frozen.Units, u.Margin.Units, u.Realised.Units, u.Fees.Units
	} else {
		b.Balance, b.Frozen, b.Margin = e.amount("Balance", u.Balance), e.amount("Frozen", u.Frozen), e.amount("Margin", u.Margin)
		b.Realised, b.Fees = e.amount("Realised", u.Realised), e.amount("Fees", u.Fees)
	}
	if len(u.AccountText)|len(u.Data) == 0 {
		e.checkIDs(u.Account, 0)
		return
	}
	b.Account = idOf(u.Account, u.AccountText)
	e.checkIDs(b.Account, 0)
	e.stageTexts("", "", u.AccountText, u.Data)
}

func (e *encoder) account(a *Account) {
	if a == nil {
		return
	}
	var owner record.Symbol
	copy(owner[:], a.Participant)
	if !record.IsSymbol(a.Participant) {
		e.refuse("Participant %.40q: use 1 to 16 letters, digits, '.', '-', '_' or '/'", strings.Clone(a.Participant))
	}
	b := e.stage(e.accounts, record.TypeAccountOpened).AccountOpened()
	e.checkIDs(a.ID, 0)
	b.Account, b.Participant, b.Currency, b.Decimals = a.ID, owner, e.money.currency, e.money.decimals
	e.inAccounts = true
}

func (e *encoder) stageMark(sequence uint64) {
	b := e.stage(e.accounts, record.TypeAccountOpened).AccountOpened()
	b.Foreign, b.Sequence, b.Currency, b.Decimals = 1, sequence, e.money.currency, e.money.decimals
}

// checkIDs takes the id of what an entry is about, and the bits of its optional ids.
func (e *encoder) checkIDs(id, optional uint64) {
	if id == 0 || id|optional > math.MaxInt64 {
		e.refuse("the id of its trade, order or account is missing, or an id is above 2^63-1")
	}
}

// requirePrice refuses a field that was left out. A zero that is meant has a scale; see package decimal.
func (e *encoder) requirePrice(price Decimal) {
	if price == (Decimal{}) {
		e.refuse(`Price is missing: write a price of zero as MustDecimal("0")`)
	}
}

// requireTick refuses a new price that is only on an earlier tick. A repeated transaction may be from that time.
func (e *encoder) requireTick(price Decimal, units int64) {
	if units%e.current.perTick != 0 && !e.repeats {
		e.refuse("Price %s: use a multiple of the tick %s", price, e.current.tick)
	}
}

func (e *encoder) side(s Side) Side {
	if s != Buy && s != Sell {
		e.refuse("its side is neither buy nor sell")
	}
	return s
}

func (e *encoder) offset(o Offset) Offset {
	if o == 0 {
		return record.Net
	}
	if !o.Known() {
		e.refuse("its offset is unknown")
	}
	return o
}

func (e *encoder) lots(field string, lots, least int64) int64 {
	if lots < least || lots > unitsMax {
		e.refuse("%s %d: use %d or more lots, and at most %d digits", field, lots, least, digitsMax)
	}
	return lots
}

func (e *encoder) ticks(field string, price Decimal) int64 {
	if tick := e.current.unit; price.Scale == tick.Scale && uint64(price.Units) <= math.MaxUint32 { // a short division is faster
		if ticks := int64(uint32(price.Units) / uint32(tick.Units)); ticks*tick.Units == price.Units {
			return ticks
		}
	}
	return e.anyTicks(field, price)
}

func (e *encoder) anyTicks(field string, price Decimal) int64 {
	tick := e.current.unit
	units, exact := rescale(price, tick.Scale)
	if !exact || units%tick.Units != 0 {
		e.refuse("%s %s: use a multiple of the tick %s, of at most %d digits", field, price, e.current.tick, digitsMax)
	}
	return units / tick.Units
}

// minor is the inlined fast path of amount: if it is true, the result is d.Units.
func (e *encoder) minor(d Decimal) bool {
	return d.Scale == e.money.decimals && uint64(d.Units>>59+1) <= 1 || d.Units == 0 // ±2^59 is within unitsMax
}

func (e *encoder) amount(field string, amount Decimal) int64 {
	units, exact := rescale(amount, e.money.decimals)
	if !exact {
		e.refuse("%s %s: use a multiple of %s, of at most %d digits", field, amount, e.money, digitsMax)
	}
	return units
}

// rescale returns d in units of 10^-scale, and whether that is exact and within unitsMax.
func rescale(d Decimal, scale uint8) (int64, bool) {
	for d = d.plain(); d.Scale > scale && d.Units%10 == 0; d.Scale-- {
		d.Units /= 10
	}
	for ; d.Scale < scale && -unitsMax/10 <= d.Units && d.Units <= unitsMax/10; d.Scale++ {
		d.Units *= 10
	}
	return d.Units, d.Scale == scale && -unitsMax <= d.Units && d.Units <= unitsMax
}

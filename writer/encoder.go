//go:build linux

package writer

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/writer/engine"
)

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
		if minorUnit.Cmp(Decimal{Units: 1, Scale: m.decimals}) == 0 {
			return m, nil
		}
	}
	return m, fmt.Errorf("%w: MinorUnit %s: use 1, 0.1, 0.01 and so on, with at most %d decimals", ErrInvalid, minorUnit, decimalsMax)
}

func (m money) String() string {
	unit := Decimal{Units: 1, Scale: m.decimals}.String()
	if m.is(record.NoCurrency) {
		return unit
	}
	return unit + " " + strings.TrimRight(string(m.currency[:]), "\x00")
}

func (m money) is(asset string) bool { return asset == string(bytes.TrimRight(m.currency[:], "\x00")) }

// Encoder turns entries into records. It stages a whole transaction, so that one bad entry leaves no trace of the others.
type Encoder struct {
	money      money
	streams    map[string]*stream
	formers    engine.Formers
	recalled   map[string]*stream // see recall and findOrList
	unlisted   []Pair             // the instruments that the transaction must list first
	lastFormer string             // the name that isDelisted has found last
	accounts   *stream
	current    *stream // of the last entry with an instrument

	slots   []record.Record // the staged records, without numbers and times, and then zeros
	staged  []*stream       // of each staged record
	ended   int             // staged records at the last EndEntry
	planned int             // the transaction's records as far as they are known; slots has room for them and a mark
	turn    uint64          // counts the transactions
	fault   error           // the first one in the transaction

	repeats    bool // the transaction is stored already
	imports    bool // it is imported, so its trades may lack an id, and their exact fees an asset
	inAccounts bool // it has a record in the account stream
	hasAssets  bool // some transaction had an AssetEntry, a rejection or an other event there

	packer    record.Packer
	owners    owners
	labelling labelling
	coverage  catalog.Coverage // of the committed transactions
}

// begin starts a transaction of n entries and perhaps a mark. It stages them in the outbox's upcoming slots if they fit,
// which saves a copy. The transaction must be committed or discarded.
func (e *Encoder) begin(upcoming []record.Record, n int) {
	if len(upcoming) <= n {
		upcoming = make([]record.Record, n+1)
	}
	e.slots, e.staged, e.planned, e.turn, e.fault = upcoming, e.staged[:0], n, e.turn+1, nil
	e.ended, e.inAccounts, e.labelling.forms = 0, false, catalog.Forms{}
	if e.labelling.values != nil || e.labelling.resolved != nil {
		e.labelling = labelling{}
	}
	if e.recalled != nil {
		e.recalled, e.unlisted, e.current = nil, nil, nil
	}
}

func (e *Encoder) discard() { clear(e.slots[:len(e.staged)]) }

// EndEntry reports whether an entry was staged since the last call, and had no fault.
func (e *Encoder) EndEntry() bool {
	grew := len(e.staged) > e.ended
	e.ended = len(e.staged)
	return grew && e.fault == nil
}

// Refusal says why EndEntry has returned false for entry i.
func (e *Encoder) Refusal(i int) error {
	if e.fault == nil {
		e.refuse("it is nil, or of an unknown type")
	}
	return fmt.Errorf("entry %d: %w", i, e.fault)
}

func (e *Encoder) refuse(format string, args ...any) {
	e.fault = cmp.Or(e.fault, fmt.Errorf(format, args...))
}

func (e *Encoder) stage(s *stream, t record.Type) *record.Record {
	r := &e.slots[len(e.staged)]
	r.Begin(t)
	r.Instrument = s.symbol
	e.staged = append(e.staged, s)
	return r
}

func (e *Encoder) isCurrent(instrument string) bool {
	return e.current != nil && e.current.name == instrument
}

// find makes an instrument the current one.
func (e *Encoder) find(instrument string) bool {
	e.current = e.streams[instrument]
	if e.current == nil {
		e.current = e.recalled[instrument]
	}
	if e.current == nil && e.repeats {
		e.current = e.recall(instrument)
	}
	if e.current == nil || e.current.delistedIn == e.turn {
		e.current = nil
		e.refuseUnlisted(instrument)
	}
	return e.current != nil
}

// findWithTick is find for an event with a volume.
func (e *Encoder) findWithTick(instrument string) bool {
	if !e.isCurrent(instrument) && !e.find(instrument) {
		return false
	}
	if e.current.unit.Units == 0 {
		e.refuse("instrument %q has no tick, which a volume needs: give a quantity instead, or list it with a tick", e.current.name)
		return false
	}
	return true
}

// beginInTicks precedes each record whose prices count ticks. It finds the instrument, and states their unit.
func (e *Encoder) beginInTicks(instrument string) bool {
	if !e.findWithTick(instrument) {
		return false
	}
	if e.current.finer {
		e.stageUnit(e.current, e.current.unit)
	}
	return true
}

// Trade stages a trade or a bust.
func (e Stager[D]) Trade(t *Trade[D], kind record.Type) {
	var b *record.TradeExecuted
	switch {
	case t == nil:
	case isStated(t.Quantity):
		b = e.stageTradeAsSent(t, kind)
	case t.Volume == 0:
		e.refuse("Volume 0: use 1 or more lots, or give a quantity")
	case e.beginInTicks(t.Instrument):
		b = e.stage(e.current, kind).TradeExecuted()
		b.Price, b.Volume = e.ticks("Price", Decimal(t.Price)), e.lots("Volume", t.Volume, 1)
	}
	if b == nil {
		return
	}
	e.requirePrice(Decimal(t.Price))
	b.TakerSide, b.MakerOffset, b.TakerOffset = e.optionalSide(t.TakerSide), e.offset(t.MakerOffset), e.offset(t.TakerOffset)
	marks := e.sideMarks(t, kind)
	if t.hasDetails() || marks != 0 {
		e.stageDetails(t, marks)
		return
	}
	e.checkIDs(e.requiredTradeID(t.ID), t.MakerOrderID|t.TakerOrderID|t.MakerAccount|t.TakerAccount)
	b.TradeID, b.MakerOrderID, b.TakerOrderID, b.MakerAccount, b.TakerAccount = t.ID, t.MakerOrderID, t.TakerOrderID, t.MakerAccount, t.TakerAccount
	makerFee, takerFee := Decimal(t.MakerFee), Decimal(t.TakerFee)
	b.MakerFee, b.TakerFee = makerFee.Units, takerFee.Units
	if !e.minor(makerFee) || !e.minor(takerFee) {
		b.MakerFee, b.TakerFee = e.fee("MakerFee", makerFee), e.fee("TakerFee", takerFee)
	}
}

// sideMarks checks what a trade or a bust says in place of its taker's side; see record.TradeExecuted.HasNoTaker.
func (e Stager[D]) sideMarks(t *Trade[D], kind record.Type) record.Marks {
	saysOther := t.NoTaker || t.TakerSideUnknown
	if t.TakerSide != 0 && !saysOther {
		return 0
	}
	namesMaker, namesTaker := t.MakerAccount != 0 || t.MakerAccountText != "", t.TakerAccount != 0 || t.TakerAccountText != ""
	namesBoth := namesMaker && namesTaker
	switch {
	case t.TakerSide != 0, t.NoTaker && t.TakerSideUnknown:
		e.refuse("it has more than one of TakerSide, NoTaker and TakerSideUnknown: give one")
	case t.NoTaker:
		return record.NoTaker.If(!namesBoth)
	case t.TakerSideUnknown, namesBoth && kind == record.TypeTradeBusted:
		return record.UnknownSide
	case namesBoth && !e.repeats:
		e.refuse("TakerSide is missing, so nobody can tell which of its two accounts has bought: give it, or set NoTaker or TakerSideUnknown")
	}
	return 0
}

// requiredTradeID returns what checkIDs gets for a trade's id. Only imports may have none.
func (e *Encoder) requiredTradeID(id uint64) uint64 {
	if e.imports {
		return max(id, 1)
	}
	return id
}

// Order stages an accepted order, or its trigger.
func (e Stager[D]) Order(o *Order[D], kind record.Type) {
	switch {
	case o == nil:
	case o.Volume == 0:
		e.stageOrderAsSent(o, kind)
	case isStated(o.Quantity), isStated(o.DisplayQuantity):
		e.refuseMixed()
	case e.beginInTicks(o.Instrument):
		e.stageOrderInLots(o, kind)
	}
}

func (e Stager[D]) stageOrderInLots(o *Order[D], kind record.Type) {
	ids, hasTexts := orderIDs{o.ID, o.ClientOrderID, o.Account}, len(o.IDText)|len(o.ClientOrderText)|len(o.AccountText)|len(o.Data)|len(o.Fields) != 0
	if hasTexts {
		ids = e.stageOrderName(ids, o.IDText, o.ClientOrderText, o.AccountText)
	} else {
		e.checkIDs(o.ID, o.ClientOrderID|o.Account)
	}
	event := len(e.staged)
	b := e.stage(e.current, kind).OrderInsert()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	b.Side, b.Offset, b.Kind, b.TimeInForce = e.side(o.Side), e.offset(o.Offset), o.Kind, o.TimeInForce
	b.Price, b.Volume = e.ticks("Price", Decimal(o.Price)), e.lots("Volume", o.Volume, 1)
	mayLackPrice := !cmp.Or(b.Kind, record.Limit).Priced()
	if b.Price == 0 && !mayLackPrice {
		e.requirePrice(Decimal(o.Price))
	}
	if e.current.perTick > 1 {
		e.requireTick(Decimal(o.Price), b.Price)
	}
	e.checkKind(b.Kind, b.TimeInForce)
	b.Trigger, b.ValidUntil = e.trigger(o.Trigger, isStated(o.TriggerPrice)), e.optionalDate("ValidUntil", o.ValidUntil)
	if b.Trigger != 0 {
		b.TriggerPrice = e.ticks("TriggerPrice", Decimal(o.TriggerPrice))
	}
	if b.Trigger != 0 && !isStated(o.TriggerPrice) {
		e.refuse("TriggerPrice is missing: a stop order with a volume needs it")
	}
	if o.Display < 0 || o.Display >= record.DisplayMax {
		e.refuse("Display %d: use 0 to %d lots", o.Display, int64(record.DisplayMax-1))
	}
	b.SetDisplay(o.Display)
	if hasTexts {
		e.stageTexts("IDText", o.IDText, o.AccountText, o.Data, o.Fields)
	}
	if mayLackPrice {
		e.noteStatedZero(event, Decimal(o.Price))
	}
}

// Cancel stages the removal of an order, or of a part.
func (e Stager[D]) Cancel(c *Cancel[D]) {
	switch {
	case c == nil:
	case c.Volume == 0, c.Side == 0:
		e.stageCancelAsSent(c)
	case isStated(c.Quantity):
		e.refuseMixed()
	case e.beginInTicks(c.Instrument):
		e.stageCancelInLots(c)
	}
}

func (e Stager[D]) stageCancelInLots(c *Cancel[D]) {
	ids, hasTexts := orderIDs{c.OrderID, c.ClientOrderID, c.Account}, len(c.OrderText)|len(c.ClientOrderText)|len(c.AccountText)|len(c.Data)|len(c.Fields) != 0
	if hasTexts {
		ids = e.stageOrderName(ids, c.OrderText, c.ClientOrderText, c.AccountText)
	} else {
		e.checkIDs(c.OrderID, c.ClientOrderID|c.Account)
	}
	event := len(e.staged)
	b := e.stage(e.current, record.TypeOrderCancel).OrderCancel()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	b.Side, b.Offset, b.Reason = e.side(c.Side), e.offset(c.Offset), e.reason(c.Reason)
	b.Price, b.Volume = e.ticks("Price", Decimal(c.Price)), e.lots("Volume", c.Volume, 1)
	if hasTexts {
		e.stageTexts("OrderText", c.OrderText, c.AccountText, c.Data, c.Fields)
	}
	e.noteStatedZero(event, Decimal(c.Price))
}

// Amend stages the change of an order.
func (e Stager[D]) Amend(a *Amend[D]) {
	switch {
	case a == nil:
	case a.Volume == 0:
		e.stageAmendAsSent(a)
	case isStated(a.Quantity), isStated(a.OldQuantity):
		e.refuseMixed()
	case e.beginInTicks(a.Instrument):
		e.stageAmendInLots(a)
	}
}

func (e Stager[D]) stageAmendInLots(a *Amend[D]) {
	ids, hasTexts := orderIDs{a.OrderID, a.ClientOrderID, a.Account}, len(a.OrderText)|len(a.ClientOrderText)|len(a.AccountText)|len(a.Data)|len(a.Fields) != 0
	if hasTexts {
		ids = e.stageOrderName(ids, a.OrderText, a.ClientOrderText, a.AccountText)
	} else {
		e.checkIDs(a.OrderID, a.ClientOrderID|a.Account)
	}
	event := len(e.staged)
	b := e.stage(e.current, record.TypeOrderAmend).OrderAmend()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	if b.Side, b.Offset = e.side(a.Side), e.offset(a.Offset); a.KeptPriority {
		b.KeptPriority = 1
	}
	b.Price, b.Volume = e.ticks("Price", Decimal(a.Price)), e.lots("Volume", a.Volume, 1)
	e.requirePrice(Decimal(a.Price))
	b.OldPrice, b.OldVolume = e.ticks("OldPrice", Decimal(a.OldPrice)), e.lots("OldVolume", a.OldVolume, 0)
	if e.current.perTick > 1 && b.OldPrice != 0 && b.OldPrice != b.Price { // an order may keep a price on an earlier tick
		e.requireTick(Decimal(a.Price), b.Price)
	}
	if hasTexts {
		e.stageTexts("OrderText", a.OrderText, a.AccountText, a.Data, a.Fields)
	}
	e.noteStatedZero(event, Decimal(a.OldPrice))
}

// AccountUpdate stages the state of an account.
func (e Stager[D]) AccountUpdate(u *AccountUpdate[D]) {
	if u == nil || !e.isCurrent(u.Instrument) && !e.find(u.Instrument) {
		return
	}
	b := e.stage(e.current, record.TypeAccountUpdate).AccountUpdate()
	b.Account, b.LongToday, b.ShortToday = u.Account, e.lots("Long", u.Long, 0), e.lots("Short", u.Short, 0)
	balance, frozen, margin, realised, fees := Decimal(u.Balance), Decimal(u.Frozen), Decimal(u.Margin), Decimal(u.Realised), Decimal(u.Fees)
	if e.minor(balance) && e.minor(frozen) && e.minor(margin) && e.minor(realised) && e.minor(fees) {
		b.Balance, b.Frozen, b.Margin, b.Realised, b.Fees = balance.Units, frozen.Units, margin.Units, realised.Units, fees.Units
	} else {
		b.Balance, b.Frozen, b.Margin = e.amount("Balance", balance), e.amount("Frozen", frozen), e.amount("Margin", margin)
		b.Realised, b.Fees = e.amount("Realised", realised), e.amount("Fees", fees)
	}
	if u.LongIsZero && u.Long != 0 {
		e.refuse("Long %d is also said to be zero", u.Long)
	}
	if u.ShortIsZero && u.Short != 0 {
		e.refuse("Short %d is also said to be zero", u.Short)
	}
	marks := u.marks()
	if len(u.AccountText)|len(u.Data)|len(u.Fields) == 0 && marks == 0 {
		e.checkIDs(u.Account, 0)
		return
	}
	b.Account = e.idOf(catalog.AccountID, u.Account, u.AccountText)
	e.checkIDs(b.Account, 0)
	e.packer.AddMarks(marks)
	e.stageTexts("", "", u.AccountText, u.Data, u.Fields)
}

func (u *AccountUpdate[D]) marks() record.Marks {
	return record.LacksBalance.If(!isStated(u.Balance)) | record.LacksFrozen.If(!isStated(u.Frozen)) | record.LacksMargin.If(!isStated(u.Margin)) |
		record.LacksRealised.If(!isStated(u.Realised)) | record.LacksFees.If(!isStated(u.Fees)) |
		record.LacksLong.If(u.Long == 0 && !u.LongIsZero) | record.LacksShort.If(u.Short == 0 && !u.ShortIsZero)
}

// Account stages the opening of an account.
func (e Stager[D]) Account(a *Account) {
	if a == nil {
		return
	}
	var owner record.Symbol
	copy(owner[:], a.Participant)
	if !record.IsSymbol(a.Participant) {
		e.refuse("Participant %.40q: use 1 to 16 letters, digits, '.', '-', '_' or '/'", strings.Clone(a.Participant))
	}
	b := e.stage(e.accounts, record.TypeAccountOpened).AccountOpened()
	b.Account, b.Participant, b.Currency, b.Decimals = e.idOf(catalog.AccountID, a.ID, a.IDText), owner, e.money.currency, e.money.decimals
	e.checkIDs(b.Account, 0)
	e.inAccounts = true
	if a.IDText != "" {
		e.packer.Tag() // SQL reads the texts of openings only in a history with tagged ones
	}
	e.stageTexts("", "", a.IDText, "", a.Fields)
}

func (e *Encoder) stageMark(sequence uint64) {
	b := e.stage(e.accounts, record.TypeAccountOpened).AccountOpened()
	b.Foreign, b.Sequence, b.Currency, b.Decimals = 1, sequence, e.money.currency, e.money.decimals
	b.Participant = e.nextCoverage().Symbol()
}

// checkIDs takes the id of what an entry is about, and the bits of its optional ids.
func (e *Encoder) checkIDs(id, optional uint64) {
	if id == 0 || id|optional > math.MaxInt64 {
		e.refuse("the id of its trade, order or account is missing, or an id is above 2^63-1")
	}
}

// requirePrice refuses a field that was left out. A zero that is meant has a scale; see package decimal.
func (e *Encoder) requirePrice(price Decimal) {
	if price == (Decimal{}) {
		e.refuse(`Price is missing: write a price of zero as MustDecimal("0")`)
	}
}

// requireTick refuses a new price that is only on an earlier tick. A repeated transaction may be from that time.
func (e *Encoder) requireTick(price Decimal, units int64) {
	if units%e.current.perTick != 0 && !e.repeats {
		e.refuse("Price %s: use a multiple of the tick %s", price, e.current.tick)
	}
}

func (e *Encoder) side(s record.Side) record.Side {
	if s != record.Buy && s != record.Sell {
		e.refuse("its side is neither buy nor sell")
	}
	return s
}

func (e *Encoder) optionalSide(s record.Side) record.Side {
	if s == 0 {
		return 0
	}
	return e.side(s)
}

// checkKind takes zero for each.
func (e *Encoder) checkKind(kind record.Kind, validity record.TimeInForce) {
	if !cmp.Or(kind, record.Limit).Known() || validity > record.GTD {
		e.refuse("its kind %s or its time in force %s is unknown", kind, validity)
	}
}

func (e *Encoder) trigger(t record.Trigger, hasPrice bool) record.Trigger {
	isKnown := t == record.Rise || t == record.Fall
	if isNeeded := t != 0 || hasPrice; isNeeded && !isKnown {
		e.refuse("Trigger is missing or unknown: say whether the price must rise or fall to the trigger price")
	}
	return t
}

func (e *Encoder) reason(r record.CancelReason) record.CancelReason {
	if r != 0 && !r.Known() {
		e.refuse("Reason %s is unknown", r)
	}
	return r
}

func (e *Encoder) offset(o record.Offset) record.Offset {
	if o != 0 && !o.Known() {
		e.refuse("its offset is unknown")
	}
	return o
}

func (e *Encoder) lots(field string, lots, least int64) int64 {
	if lots < least || lots > unitsMax {
		e.refuse("%s %d: use %d or more lots, and at most %d digits", field, lots, least, digitsMax)
	}
	return lots
}

func (e *Encoder) ticks(field string, price Decimal) int64 {
	if tick := e.current.unit; price.Scale == tick.Scale && uint64(price.Units) <= math.MaxUint32 && !price.IsWide() { // a short division is faster
		if ticks := int64(uint32(price.Units) / uint32(tick.Units)); ticks*tick.Units == price.Units {
			return ticks
		}
	}
	return e.anyTicks(field, price)
}

func (e *Encoder) anyTicks(field string, price Decimal) int64 {
	tick := e.current.unit
	units, exact := rescale(price, tick.Scale)
	if !exact || units%tick.Units != 0 {
		e.refuse("%s %s: use a multiple of the tick %s, of at most %d digits", field, price, e.current.tick, digitsMax)
	}
	return units / tick.Units
}

// minor is the inlined fast path of amount: if it is true, the result is d.Units.
func (e *Encoder) minor(d Decimal) bool {
	isMinor := d.Scale == e.money.decimals && uint64(d.Units>>59+1) <= 1 || d.Units == 0 // ±2^59 is within unitsMax
	return isMinor && !d.IsWide()
}

// fee is amount for a fee, which may be finer if it names its asset.
func (e *Encoder) fee(field string, fee Decimal) int64 {
	units, exact := rescale(fee, e.money.decimals)
	if !exact {
		e.refuse("%s %s: use a multiple of %s, of at most %d digits, or keep it exact by naming its asset in %[1]sAsset", field, fee, e.money, digitsMax)
	}
	return units
}

func (e *Encoder) amount(field string, amount Decimal) int64 {
	units, exact := rescale(amount, e.money.decimals)
	if !exact {
		e.refuse("%s %s: use a multiple of %s, of at most %d digits", field, amount, e.money, digitsMax)
	}
	return units
}

// rescale returns d in units of 10^-scale, and whether that is exact and within unitsMax.
func rescale(d Decimal, scale uint8) (int64, bool) {
	if d.IsWide() {
		return 0, false
	}
	for d = d.Plain(); d.Scale > scale && d.Units%10 == 0; d.Scale-- {
		d.Units /= 10
	}
	for ; d.Scale < scale && -unitsMax/10 <= d.Units && d.Units <= unitsMax/10; d.Scale++ {
		d.Units *= 10
	}
	return d.Units, d.Scale == scale && -unitsMax <= d.Units && d.Units <= unitsMax
}

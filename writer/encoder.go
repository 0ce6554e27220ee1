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
	isEarlier  bool // its trades and orders are stored as v0.8 did; see gate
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

// findFor finds the instrument of a trade or an order. Only a volume needs a listing, and a tick.
func (e *Encoder) findFor(instrument string, hasVolume bool) bool {
	if !hasVolume {
		return e.findOrList(instrument)
	}
	if !e.isCurrent(instrument) && !e.find(instrument) {
		return false
	}
	if e.current.unit.Units == 0 {
		e.refuse("instrument %q has no tick, which a volume needs: give a quantity instead, or list it with a tick", e.current.name)
		return false
	}
	return true
}

// findOrList is find for an event that needs no listing. An unknown instrument gets a stand-in, so that the rest of the transaction can
// be checked before the writer lists it.
func (e *Encoder) findOrList(instrument string) bool {
	if e.isCurrent(instrument) {
		return true
	}
	isKnown := e.streams[instrument] != nil || e.recalled[instrument] != nil || e.isDelisted(instrument)
	if isKnown {
		return e.find(instrument)
	}
	p := Pair{Instrument: strings.Clone(instrument)}
	symbol, err := symbolOf(p.Instrument)
	if err != nil {
		e.refuse("%w", err)
		return false
	}
	if e.recalled == nil {
		e.recalled = make(map[string]*stream)
	}
	e.current = &stream{symbol: symbol, terms: firstTerms(p.Instrument, Decimal{})}
	e.recalled[p.Instrument], e.unlisted = e.current, append(e.unlisted, p)
	return true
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
		e.requireID(u.Account)
		return
	}
	b.Account = e.idOf(catalog.AccountID, u.Account, u.AccountText)
	e.requireID(b.Account)
	e.packer.AddMarks(marks)
	e.stageTexts(u.AccountText, u.Data, u.Fields)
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
	e.requireID(b.Account)
	e.inAccounts = true
	if a.IDText != "" {
		e.packer.Tag() // SQL reads the texts of openings only in a history with tagged ones
	}
	e.stageTexts(a.IDText, "", a.Fields)
}

func (e *Encoder) stageMark(sequence uint64) {
	b := e.stage(e.accounts, record.TypeAccountOpened).AccountOpened()
	b.Foreign, b.Sequence, b.Currency, b.Decimals = 1, sequence, e.money.currency, e.money.decimals
	b.Participant = e.nextCoverage().Symbol()
}

const badID = "the id of its trade, order or account is missing, or an id is above 2^63-1"

// requireID takes the id of what an entry is about.
func (e *Encoder) requireID(id uint64) {
	if id == 0 || id > math.MaxInt64 {
		e.refuse(badID)
	}
}

// limitIDs takes the bits of some ids, which may be missing.
func (e *Encoder) limitIDs(bits uint64) {
	if bits > math.MaxInt64 {
		e.refuse(badID)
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

// minor is the inlined fast path of amount: if it is true, the result is d.Units.
func (e *Encoder) minor(d Decimal) bool {
	isMinor := d.Scale == e.money.decimals && uint64(d.Units>>59+1) <= 1 || d.Units == 0 // ±2^59 is within unitsMax
	return isMinor && !d.IsWide()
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

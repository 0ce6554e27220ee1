package tables

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
)

// names maps the values of an enumeration of package record to words. A value without a word is written in digits, so
// that every record can be stored unchanged.
type names []string

var (
	closings  = namesOf[record.Closing]()
	sides     = namesOf[record.Side]()
	takers    = append(names{"none"}, sides[1:]...)
	effects   = namesOf[record.Offset]()
	kinds     = namesOf[record.Kind]()
	validity  = namesOf[record.TimeInForce]()
	reasons   = namesOf[record.CancelReason]()
	triggers  = namesOf[record.Trigger]()
	roundings = namesOf[record.Rounding]()
	floatings = namesOf[record.Floating]()
	tradings  = namesOf[record.Trading]()
	phases    = append(names{record.Continuous.String()}, namesOf[record.Phase]()[1:]...)
	orderType = names{record.TypeOrderInsert: "insert", record.TypeOrderCancel: "cancel", record.TypeOrderAmend: "amend", record.TypeOrderTriggered: "trigger"}
	cashType  = names{record.TypeAccountOpened: "open", record.TypeDeposit: "deposit", record.TypeWithdraw: "withdraw"}
)

// namesOf returns the words of an enumeration whose numbers begin with 1.
func namesOf[E interface {
	~uint8
	String() string
}]() names {
	n := names{""}
	for v := E(1); v != 0; v++ {
		name := v.String()
		if _, err := strconv.Atoi(name); err == nil {
			break // the first number without a word
		}
		n = append(n, name)
	}
	return n
}

func (n names) of(v uint8) string {
	if int(v) < len(n) && n[v] != "" {
		return n[v]
	}
	return strconv.Itoa(int(v))
}

// number is the inverse of of. The empty string, a null, stands for 0.
func (n names) number(s string) (uint8, error) {
	if s == "" {
		return 0, nil
	}
	for v, name := range n {
		if name == s {
			return uint8(v), nil
		}
	}
	v, err := strconv.ParseUint(s, 10, 8)
	if err != nil {
		return 0, fmt.Errorf("tables: %q is none of %v: %w", s, []string(n), record.ErrVersion)
	}
	return uint8(v), nil
}

// setHead fills in the columns that all tables have.
func (h *Head) setHead(r *record.Record, instrument string) {
	h.GlobalSeq, h.Instrument, h.Seq = int64(r.GlobalSeq), instrument, int64(r.Seq)
	h.Time, h.TimeNS, h.TransactionEnd = floorMicros(r.Time), r.Time, r.Flags&record.FlagLast != 0
}

func floorMicros(ns int64) int64 {
	us := ns / 1000
	if ns%1000 < 0 {
		us--
	}
	return us
}

// header is the inverse of setHead. sym is the symbol of Instrument.
func (h *Head) header(t record.Type, sym record.Symbol) record.Header {
	out := record.Header{Version: record.Version, Type: t, Seq: uint64(h.Seq), GlobalSeq: uint64(h.GlobalSeq), Time: h.TimeNS, Instrument: sym}
	if h.TransactionEnd {
		out.Flags = record.FlagLast
	}
	return out
}

// words parses enumerations and numbers, and keeps the first error.
type words struct{ err error }

func (w *words) read(n names, s string) uint8 {
	v, err := n.number(s)
	if w.err == nil {
		w.err = err
	}
	return v
}

func (t *Trade) set(r *record.Record, s Scale) {
	b := r.TradeExecuted()
	t.TradeID, t.Price, t.PriceTicks, t.Volume = int64(b.TradeID), s.price(b.Price), b.Price, b.Volume
	t.TakerSide = takers.of(uint8(b.TakerSide))
	t.MakerOrderID, t.TakerOrderID = int64(b.MakerOrderID), int64(b.TakerOrderID)
	t.MakerAccount, t.TakerAccount = int64(b.MakerAccount), int64(b.TakerAccount)
	t.MakerPositionEffect, t.TakerPositionEffect = statedEffects.of(uint8(b.MakerOffset)), statedEffects.of(uint8(b.TakerOffset))
	t.MakerFee, t.TakerFee = b.MakerFee, b.TakerFee
}

func (t *Trade) restore(r *record.Record) error {
	var w words
	b := r.TradeExecuted()
	b.TradeID, b.Price, b.Volume = uint64(t.TradeID), t.PriceTicks, t.Volume
	b.TakerSide = record.Side(w.read(takers, t.TakerSide))
	b.MakerOrderID, b.TakerOrderID = uint64(t.MakerOrderID), uint64(t.TakerOrderID)
	b.MakerAccount, b.TakerAccount = uint64(t.MakerAccount), uint64(t.TakerAccount)
	b.MakerOffset, b.TakerOffset = record.Offset(w.read(statedEffects, t.MakerPositionEffect)), record.Offset(w.read(statedEffects, t.TakerPositionEffect))
	b.MakerFee, b.TakerFee = t.MakerFee, t.TakerFee
	return w.err
}

func (e *orderEvent) set(r *record.Record, s Scale) {
	if r.Type.IsDecimalOrder() {
		e.setDecimal(r.DecimalOrder())
		return
	}
	e.Event, e.statedOrder = orderType.of(uint8(r.Type)), statedOrder{}
	e.Kind, e.TimeInForce, e.Reason, e.OldPriceTicks, e.OldVolume, e.KeptPriority = "", "", "", nil, nil, nil
	e.Trigger, e.TriggerPrice, e.TriggerTicks, e.CancelOwn, e.ValidUntil, e.Display = "", nil, nil, nil, 0, 0
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		b := r.OrderInsert()
		e.OrderID, e.ClientOrderID, e.Account, e.PriceTicks, e.Volume = int64(b.OrderID), int64(b.ClientOrderID), int64(b.Account), b.Price, b.Volume
		e.FrozenMargin, e.FrozenFee, e.Side, e.PositionEffect = b.FrozenMargin, b.FrozenFee, sides.of(uint8(b.Side)), statedEffects.of(uint8(b.Offset))
		e.Kind, e.TimeInForce = kinds.orNull(uint8(b.Kind)), validity.orNull(uint8(b.TimeInForce))
		if b.Trigger != 0 {
			e.Trigger, e.TriggerPrice, e.TriggerTicks, e.CancelOwn = triggers.of(uint8(b.Trigger)), new(s.price(b.TriggerPrice)), new(b.TriggerPrice), new(b.CancelOwn != 0)
		}
		if b.ValidUntil != 0 {
			e.ValidUntil = dateOf(b.ValidUntil)
		}
		e.Display = b.Display()
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		e.OrderID, e.ClientOrderID, e.Account, e.PriceTicks, e.Volume = int64(b.OrderID), int64(b.ClientOrderID), int64(b.Account), b.Price, b.Volume
		e.FrozenMargin, e.FrozenFee, e.Side, e.PositionEffect = b.ReleasedMargin, b.ReleasedFee, sides.of(uint8(b.Side)), statedEffects.of(uint8(b.Offset))
		e.Reason = reasons.orNull(uint8(b.Reason))
	default:
		b := r.OrderAmend()
		e.OrderID, e.ClientOrderID, e.Account, e.PriceTicks, e.Volume = int64(b.OrderID), int64(b.ClientOrderID), int64(b.Account), b.Price, b.Volume
		e.FrozenMargin, e.FrozenFee, e.Side, e.PositionEffect = b.FrozenMargin, b.FrozenFee, sides.of(uint8(b.Side)), statedEffects.of(uint8(b.Offset))
		e.OldPriceTicks, e.OldVolume, e.KeptPriority = new(b.OldPrice), new(b.OldVolume), new(b.KeptPriority != 0)
	}
	e.Price = s.price(e.PriceTicks)
}

func (n *OrderName) set(r *record.Record, _ Scale) {
	b := r.OrderNamed()
	n.OrderID, n.ClientOrderID, n.Account, n.ClientOrderText = int64(b.OrderID), int64(b.ClientOrderID), int64(b.Account), textIn(r)
}

// textIn is OrderNamed.Text without a copy. The record must not change while the text is in use.
func textIn(r *record.Record) string {
	text := bytes.TrimRight(r.Bytes()[record.Size-record.OrderNameMax:], "\x00")
	return unsafe.String(unsafe.SliceData(text), len(text))
}

func (n *OrderName) recordType() (record.Type, error) { return record.TypeOrderNamed, nil }

func (n *OrderName) restore(r *record.Record) error {
	b := r.OrderNamed()
	b.OrderID, b.ClientOrderID, b.Account = uint64(n.OrderID), uint64(n.ClientOrderID), uint64(n.Account)
	b.SetText(n.ClientOrderText)
	return nil
}

func (e *orderEvent) recordType() (record.Type, error) {
	types := orderType
	if e.StatedIn != "" {
		types = decimalOrderType
	}
	t, err := types.number(e.Event)
	return record.Type(t), err
}

func (e *orderEvent) restore(r *record.Record) error {
	if r.Type.IsDecimalOrder() {
		return e.restoreDecimal(r.DecimalOrder())
	}
	var w words
	side, effect := record.Side(w.read(sides, e.Side)), record.Offset(w.read(statedEffects, e.PositionEffect))
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		b := r.OrderInsert()
		b.OrderID, b.ClientOrderID, b.Account, b.Price, b.Volume = uint64(e.OrderID), uint64(e.ClientOrderID), uint64(e.Account), e.PriceTicks, e.Volume
		b.FrozenMargin, b.FrozenFee, b.Side, b.Offset = e.FrozenMargin, e.FrozenFee, side, effect
		b.Kind, b.TimeInForce = record.Kind(w.read(kinds, e.Kind)), record.TimeInForce(w.read(validity, e.TimeInForce))
		b.Trigger, b.TriggerPrice, b.CancelOwn = record.Trigger(w.read(triggers, e.Trigger)), orZero(e.TriggerTicks), flag(orZero(e.CancelOwn))
		if e.ValidUntil != 0 {
			b.ValidUntil = dayOf(e.ValidUntil)
		}
		b.SetDisplay(e.Display)
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		b.OrderID, b.ClientOrderID, b.Account, b.Price, b.Volume = uint64(e.OrderID), uint64(e.ClientOrderID), uint64(e.Account), e.PriceTicks, e.Volume
		b.ReleasedMargin, b.ReleasedFee, b.Side, b.Offset = e.FrozenMargin, e.FrozenFee, side, effect
		b.Reason = record.CancelReason(w.read(reasons, e.Reason))
	default:
		b := r.OrderAmend()
		b.OrderID, b.ClientOrderID, b.Account, b.Price, b.Volume = uint64(e.OrderID), uint64(e.ClientOrderID), uint64(e.Account), e.PriceTicks, e.Volume
		b.FrozenMargin, b.FrozenFee, b.Side, b.Offset = e.FrozenMargin, e.FrozenFee, side, effect
		b.OldPrice, b.OldVolume = orZero(e.OldPriceTicks), orZero(e.OldVolume)
		if orZero(e.KeptPriority) {
			b.KeptPriority = 1
		}
	}
	return w.err
}

func (u *AccountUpdate) set(r *record.Record, _ Scale) {
	b := r.AccountUpdate()
	u.Account, u.Balance, u.Frozen, u.Margin = int64(b.Account), b.Balance, b.Frozen, b.Margin
	u.LongToday, u.LongHistory, u.ShortToday, u.ShortHistory = b.LongToday, b.LongHistory, b.ShortToday, b.ShortHistory
	u.Realised, u.Fees = b.Realised, b.Fees
}

func (u *AccountUpdate) recordType() (record.Type, error) { return record.TypeAccountUpdate, nil }

func (u *AccountUpdate) restore(r *record.Record) error {
	b := r.AccountUpdate()
	b.Account, b.Balance, b.Frozen, b.Margin = uint64(u.Account), u.Balance, u.Frozen, u.Margin
	b.LongToday, b.LongHistory, b.ShortToday, b.ShortHistory = u.LongToday, u.LongHistory, u.ShortToday, u.ShortHistory
	b.Realised, b.Fees = u.Realised, u.Fees
	return nil
}

// sequenceEvent is the event of a foreign engine's sequence mark. Its number is in the column reference.
const sequenceEvent = "sequence"

func (c *cashMovement) set(r *record.Record, _ Scale) {
	c.Event = cashType.of(uint8(r.Type))
	if r.Type == record.TypeAccountOpened {
		b := r.AccountOpened()
		*c = cashMovement{Head: c.Head, Event: c.Event, Account: int64(b.Account), Decimals: new(int32(b.Decimals))}
		c.Currency, c.Participant = string(bytes.TrimRight(b.Currency[:], "\x00")), b.Participant.String()
		if r.IsSequenceMark() {
			c.Event, c.Reference = sequenceEvent, int64(b.Sequence)
		}
		return
	}
	b := r.CashMove()
	c.Account, c.Amount, c.Balance, c.Reference, c.Volume = int64(b.Account), b.Amount, b.Balance, int64(b.Reference), b.Volume
	c.Currency, c.Decimals, c.Participant = "", nil, ""
	c.Asset, c.AssetBalance = b.Asset.String(), b.AssetBalance
}

func (c *cashMovement) recordType() (record.Type, error) {
	if c.Event == sequenceEvent {
		return record.TypeAccountOpened, nil
	}
	t, err := cashType.number(c.Event)
	return record.Type(t), err
}

func (c *cashMovement) restore(r *record.Record) error {
	if r.Type == record.TypeAccountOpened {
		b := r.AccountOpened()
		b.Account, b.Decimals = uint64(c.Account), uint8(orZero(c.Decimals))
		copy(b.Currency[:], c.Currency)
		if c.Event == sequenceEvent {
			b.Foreign, b.Sequence = 1, uint64(c.Reference)
		}
		return named(&b.Participant, c.Participant)
	}
	b := r.CashMove()
	b.Account, b.Amount, b.Balance, b.Reference, b.Volume = uint64(c.Account), c.Amount, c.Balance, uint64(c.Reference), c.Volume
	b.AssetBalance = c.AssetBalance
	return named(&b.Asset, c.Asset)
}

func (t *terms) set(r *record.Record, s Scale) {
	b := r.InstrumentListed()
	t.TickSize, t.TickUnits, t.Decimals, t.TickValue = ScaleOf(b).price(1), int64(b.TickSize), int32(b.Decimals), b.TickValue
	t.Closing = closings.of(uint8(b.Rules.Closing()))
	o := b.Rules.Options()
	t.BelowZero, t.LimitInTicks, t.MarginPerLot, t.Spot, t.MakerTaker, t.PooledLimit = o.Has(record.BelowZero), o.Has(record.LimitInTicks), o.Has(record.MarginPerLot), o.Has(record.Spot), o.Has(record.MakerTaker), new(o.Has(record.PooledLimit))
	t.FeeOpenPPB, t.FeeClosePPB, t.FeeCloseTodayPPB = b.FeeOpen.PPB(), b.FeeClose.PPB(), b.FeeCloseToday.PPB()
	t.FeeOpenLot, t.FeeCloseLot, t.FeeCloseTodayLot = b.FeeOpen.Lot(), b.FeeClose.Lot(), b.FeeCloseToday.Lot()
	t.LongMargin, t.ShortMargin, t.PriceLimit = int64(b.LongMargin), int64(b.ShortMargin), int32(b.PriceLimit)
	t.UpperLimit, t.LowerLimit, t.UpperTicks, t.LowerTicks = s.price(b.UpperLimit), s.price(b.LowerLimit), b.UpperLimit, b.LowerLimit
	t.MaxOrderVolume, t.PositionLimit = b.MaxOrderVolume, b.PositionLimit
}

func (t *terms) recordType() (record.Type, error) { return record.TypeInstrumentListed, nil }

func (t *terms) restore(r *record.Record) error {
	var w words
	b := r.InstrumentListed()
	b.Rules = record.MakeRules(record.Closing(w.read(closings, t.Closing)), t.options())
	b.TickSize, b.Decimals, b.TickValue = uint32(t.TickUnits), uint8(t.Decimals), t.TickValue
	b.FeeOpen, b.FeeClose = record.MakeFee(t.FeeOpenPPB, t.FeeOpenLot), record.MakeFee(t.FeeClosePPB, t.FeeCloseLot)
	b.FeeCloseToday = record.MakeFee(t.FeeCloseTodayPPB, t.FeeCloseTodayLot)
	b.LongMargin, b.ShortMargin, b.PriceLimit = uint32(t.LongMargin), uint32(t.ShortMargin), uint16(t.PriceLimit)
	b.UpperLimit, b.LowerLimit, b.MaxOrderVolume, b.PositionLimit = t.UpperTicks, t.LowerTicks, t.MaxOrderVolume, t.PositionLimit
	return w.err
}

func (t *terms) options() (set record.Options) {
	for option, has := range map[record.Options]bool{
		record.BelowZero: t.BelowZero, record.LimitInTicks: t.LimitInTicks, record.MarginPerLot: t.MarginPerLot, record.Spot: t.Spot, record.MakerTaker: t.MakerTaker, record.PooledLimit: orZero(t.PooledLimit),
	} {
		if has {
			set |= option
		}
	}
	return set
}

func (s *Settlement) set(r *record.Record, sc Scale) {
	b := r.Settlement()
	s.Day, s.Price, s.PriceTicks, s.PreviousTicks = dateOf(b.Day), sc.price(b.Price), b.Price, b.Previous
	s.UpperTicks, s.LowerTicks = b.UpperLimit, b.LowerLimit
	s.Final, s.FinalUnits, s.FinalDecimals = b.Final != 0, b.FinalPrice, int32(b.FinalDecimals)
	if s.Final || r.Type == record.TypeEngineSettlement {
		s.Price = finalPrice(b.FinalPrice, int(b.FinalDecimals))
	}
}

func (s *Settlement) recordType() (record.Type, error) {
	if s.FinalDecimals > 0 && s.LowerTicks == 1 && s.UpperTicks == 0 { // the exchange has no such limits
		return record.TypeEngineSettlement, nil
	}
	return record.TypeSettlement, nil
}

func (s *Settlement) restore(r *record.Record) error {
	b := r.Settlement()
	b.Day, b.Price, b.Previous, b.UpperLimit, b.LowerLimit = dayOf(s.Day), s.PriceTicks, s.PreviousTicks, s.UpperTicks, s.LowerTicks
	b.Final, b.FinalPrice, b.FinalDecimals = flag(s.Final), s.FinalUnits, uint8(s.FinalDecimals)
	return nil
}

const secondsPerDay = 24 * 60 * 60

// dateOf turns yyyymmdd into days since 1970.
func dateOf(day uint32) int32 {
	return int32(time.Date(int(day/10000), time.Month(day/100%100), int(day%100), 0, 0, 0, 0, time.UTC).Unix() / secondsPerDay)
}

func dayOf(date int32) uint32 {
	y, m, d := time.Unix(int64(date)*secondsPerDay, 0).UTC().Date()
	return uint32(y*10000 + int(m)*100 + d)
}

func (s *tradingState) set(r *record.Record, _ Scale) {
	b := r.TradingState()
	s.Halted, s.Delisted, s.LastDay = b.Halted != 0, b.Delisted != 0, 0
	s.LimitRounding, s.LastDayLimit, s.MarginGroup, s.CostByLot, s.Floating = b.Rounding.String(), int32(b.LastLimit), b.MarginGroup.String(), new(b.CostByLot != 0), b.Floating.String()
	if b.LastDay != 0 {
		s.LastDay = dateOf(b.LastDay)
	}
	s.Base, s.BaseDecimals, s.BaseLot = b.Base.String(), decimalsOf(b.Base, b.BaseDecimals), b.BaseLot
	s.Quote, s.QuoteDecimals = b.Quote.String(), decimalsOf(b.Quote, b.QuoteDecimals)
	s.Phase, s.NextPhase, s.PhaseEnds = phases.of(uint8(b.Phase)), phases.of(uint8(b.NextPhase)), b.PhaseEnds
	if r.Type == record.TypeDelisting {
		s.Phase = delistedPhase
	}
}

// delistedPhase marks the row of a record.Delisting. A release that does not know the record refuses to restore it.
const delistedPhase = "delisted"

func (s *tradingState) recordType() (record.Type, error) {
	if s.Phase == delistedPhase {
		return record.TypeDelisting, nil
	}
	return record.TypeTradingState, nil
}

func (s *tradingState) restore(r *record.Record) error {
	var w words
	b := r.TradingState()
	b.Halted, b.Delisted, b.Rounding = flag(s.Halted), flag(s.Delisted), record.Rounding(w.read(roundings, s.LimitRounding))
	b.LastLimit, b.CostByLot, b.Floating = uint16(s.LastDayLimit), flag(orZero(s.CostByLot)), record.Floating(w.read(floatings, s.Floating))
	if s.LastDay != 0 {
		b.LastDay = dayOf(s.LastDay)
	}
	if r.Type != record.TypeDelisting {
		b.Phase = record.Phase(w.read(phases, s.Phase))
	}
	b.NextPhase, b.PhaseEnds = record.Phase(w.read(phases, s.NextPhase)), s.PhaseEnds
	b.BaseDecimals, b.BaseLot, b.QuoteDecimals = uint8(orZero(s.BaseDecimals)), s.BaseLot, uint8(orZero(s.QuoteDecimals))
	return errors.Join(w.err, named(&b.MarginGroup, s.MarginGroup), named(&b.Base, s.Base), named(&b.Quote, s.Quote))
}

func (p *ParticipantState) set(r *record.Record, _ Scale) {
	b := r.ParticipantState()
	p.Account, p.Participant = int64(b.Account), b.Participant.String()
	p.Requests, p.OrderLots, p.OrderValue, p.Margin = int64(b.Requests), b.OrderLots, b.OrderValue, b.Margin
	p.Own, p.Operator = "", ""
	if b.Own != record.Allowed {
		p.Own = tradings.of(uint8(b.Own))
	}
	if b.Operator != record.Allowed {
		p.Operator = tradings.of(uint8(b.Operator))
	}
}

func (p *ParticipantState) recordType() (record.Type, error) { return record.TypeParticipantState, nil }

func (p *ParticipantState) restore(r *record.Record) error {
	var w words
	b := r.ParticipantState()
	b.Account, b.Own, b.Operator = uint64(p.Account), record.Trading(w.read(tradings, p.Own)), record.Trading(w.read(tradings, p.Operator))
	b.Requests, b.OrderLots, b.OrderValue, b.Margin = uint32(p.Requests), p.OrderLots, p.OrderValue, p.Margin
	return errors.Join(w.err, named(&b.Participant, p.Participant))
}

// named sets a name that may be empty.
func named(to *record.Symbol, name string) (err error) {
	if name != "" {
		*to, err = record.MakeSymbol(name)
	}
	return err
}

// decimalsOf returns nil if there is no asset.
func decimalsOf(asset record.Symbol, decimals uint8) *int32 {
	if asset == (record.Symbol{}) && decimals == 0 {
		return nil
	}
	return new(int32(decimals))
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func flag(set bool) uint8 {
	if set {
		return 1
	}
	return 0
}

func (v *Void) set(r *record.Record, _ Scale) { v.Type, v.Body = r.Type.String(), r.Body[:] }

func (v *Void) recordType() (record.Type, error) { return record.ParseType(v.Type) }

func (v *Void) restore(r *record.Record) error {
	if len(v.Body) != record.BodySize {
		return fmt.Errorf("tables: record %d has a body of %d bytes, not %d: %w", v.GlobalSeq, len(v.Body), record.BodySize, record.ErrCorrupt)
	}
	copy(r.Body[:], v.Body)
	return nil
}

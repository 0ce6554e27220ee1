//go:build linux

package writer

import (
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// This file stages the events that are taken as sent: no listing, tick or lot limits them.

// isStated reports whether a number was given. A zero that is meant has a scale; see package decimal.
func isStated[D Number](d D) bool { return Decimal(d) != Decimal{} }

func isStatedZero[D Number](d D) bool { return isStated(d) && Decimal(d).Units == 0 }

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

func (e *Encoder) refuseMixed() {
	e.refuse("it has both lots and quantities: with a volume give all in lots, and otherwise all as quantities")
}

// number returns the zero value for a number that was not stated.
func (e *Encoder) number(field string, d Decimal) record.Number {
	if !isStated(d) {
		return record.Number{}
	}
	d = d.Plain()
	n, fits := record.MakeNumber(d.Units, d.Scale)
	if !fits || d.IsWide() {
		e.refuse("%s %s: use at most %d digits, and %d decimals among them", field, d, record.NumberDigitsMax, record.NumberDecimalsMax)
	}
	return n
}

func (e *Encoder) quantity(field string, d Decimal) record.Number {
	if d.Units < 0 {
		e.refuse("%s %s is negative: the side says whether it is bought or sold", field, d)
	}
	return e.number(field, d)
}

// statedLot returns the lot of a stream, which may be nil.
func (s *stream) statedLot() record.Number {
	if s == nil || s.lot.Units == 0 {
		return record.Number{}
	}
	lot, _ := record.MakeNumber(s.lot.Units, s.lot.Scale) // its listing was checked
	return lot
}

// stageTradeAsSent stages the record with only its numbers. It returns nil after a refusal.
func (e Stager[D]) stageTradeAsSent(t *Trade[D], kind record.Type) *record.TradeExecuted {
	if !e.findOrList(t.Instrument) {
		return nil
	}
	if t.Volume != 0 {
		e.refuseMixed()
	}
	if Decimal(t.Quantity).Units == 0 {
		e.refuse("Quantity 0: use a positive number")
	}
	asSent := record.TypeDecimalTrade
	if kind == record.TypeTradeBusted {
		asSent = record.TypeDecimalBust
	}
	r := e.stage(e.current, asSent)
	r.DecimalTrade().SetNumbers(e.number("Price", Decimal(t.Price)), e.quantity("Quantity", Decimal(t.Quantity)), e.current.statedLot())
	return r.TradeExecuted()
}

// stageDecimalOrder stages a record with its ids. It adds the text of the client's id to the packer.
func (e *Encoder) stageDecimalOrder(s *stream, t record.Type, ids orderIDs, orderText, clientText, accountText string) *record.DecimalOrder {
	b := e.stage(s, t).DecimalOrder()
	e.stageTagged(record.TopicClientOrderText, "ClientOrderText", clientText)
	b.OrderID, b.Account = e.idOf(catalog.OrderID, ids.order, orderText), e.idOf(catalog.AccountID, ids.account, accountText)
	b.ClientOrderID = e.clientID(ids.client, clientText)
	required := b.OrderID
	if t == record.TypeRejection {
		required = max(required, 1)
	}
	e.checkIDs(required, b.Account)
	return b
}

func (e Stager[D]) stageOrderAsSent(o *Order[D], kind record.Type) {
	if !e.findOrList(o.Instrument) {
		return
	}
	if o.Display != 0 {
		e.refuseMixed()
	}
	asSent := record.TypeDecimalOrder
	if kind == record.TypeOrderTriggered {
		asSent = record.TypeDecimalTrigger
	}
	b := e.stageDecimalOrder(e.current, asSent, orderIDs{o.ID, o.ClientOrderID, o.Account}, o.IDText, o.ClientOrderText, o.AccountText)
	b.Side, b.Offset, b.Kind, b.TimeInForce = e.optionalSide(o.Side), e.offset(o.Offset), o.Kind, o.TimeInForce
	if asSent == record.TypeDecimalOrder {
		b.Side = e.side(o.Side)
	}
	e.checkKind(b.Kind, b.TimeInForce)
	b.Trigger, b.ValidUntil = e.trigger(o.Trigger, isStated(o.TriggerPrice)), e.optionalDate("ValidUntil", o.ValidUntil)
	b.SetNumbers(record.OrderNumbers{
		Price: e.number("Price", Decimal(o.Price)), Quantity: e.quantity("Quantity", Decimal(o.Quantity)), Lot: e.current.statedLot(),
		TriggerPrice: e.number("TriggerPrice", Decimal(o.TriggerPrice)), Display: e.quantity("DisplayQuantity", Decimal(o.DisplayQuantity)),
	})
	e.stageTexts("IDText", o.IDText, o.AccountText, o.Data, o.Fields)
}

func (e Stager[D]) stageAmendAsSent(a *Amend[D]) {
	if !e.findOrList(a.Instrument) {
		return
	}
	if a.OldVolume != 0 {
		e.refuse("Volume 0: use 1 or more lots, or give the old volume as a quantity")
	}
	b := e.stageDecimalOrder(e.current, record.TypeDecimalAmend, orderIDs{a.OrderID, a.ClientOrderID, a.Account}, a.OrderText, a.ClientOrderText, a.AccountText)
	b.Side, b.Offset = e.optionalSide(a.Side), e.offset(a.Offset)
	if a.KeptPriority {
		b.KeptPriority = 1
	}
	b.SetNumbers(record.OrderNumbers{
		Price: e.number("Price", Decimal(a.Price)), Quantity: e.quantity("Quantity", Decimal(a.Quantity)), Lot: e.current.statedLot(),
		OldPrice: e.number("OldPrice", Decimal(a.OldPrice)), OldQuantity: e.quantity("OldQuantity", Decimal(a.OldQuantity)),
	})
	e.stageTexts("OrderText", a.OrderText, a.AccountText, a.Data, a.Fields)
}

// stageCancelAsSent also takes a cancel with a volume but no side, which an OrderCancel cannot hold. That one keeps its checks.
func (e Stager[D]) stageCancelAsSent(c *Cancel[D]) {
	switch {
	case c.Volume == 0 && e.findOrList(c.Instrument):
	case c.Volume != 0 && e.findWithTick(c.Instrument):
		e.ticks("Price", Decimal(c.Price))
		e.lots("Volume", c.Volume, 1)
	default:
		return
	}
	b := e.stageDecimalOrder(e.current, record.TypeDecimalCancel, orderIDs{c.OrderID, c.ClientOrderID, c.Account}, c.OrderText, c.ClientOrderText, c.AccountText)
	b.Side, b.Offset, b.Reason = e.optionalSide(c.Side), e.offset(c.Offset), e.reason(c.Reason)
	e.setNumbers(b, c.Volume, record.OrderNumbers{
		Price: e.number("Price", Decimal(c.Price)), Quantity: e.quantity("Quantity", Decimal(c.Quantity)), Lot: e.current.statedLot(),
	})
	e.stageTexts("OrderText", c.OrderText, c.AccountText, c.Data, c.Fields)
}

// setNumbers sets the numbers of an event that may have a volume in place of its quantity.
func (e *Encoder) setNumbers(b *record.DecimalOrder, volume int64, n record.OrderNumbers) {
	if volume != 0 && n.Quantity.IsStated {
		e.refuseMixed()
	}
	if volume != 0 {
		n.Quantity, n.Lot, b.InLots = e.number("Volume", Decimal{Units: volume}), record.Number{}, 1
	}
	b.SetNumbers(n)
}

// Rejection stages a request that had no effect. Its numbers may be negative, because that may be the cause.
func (e Stager[D]) Rejection(j *Rejection[D]) {
	if j == nil {
		return
	}
	event := len(e.staged)
	b := e.stageDecimalOrder(e.accounts, record.TypeRejection, orderIDs{j.OrderID, j.ClientOrderID, j.Account}, j.OrderText, j.ClientOrderText, j.AccountText)
	b.Side, b.Offset, b.Kind, b.TimeInForce = e.optionalSide(j.Side), e.offset(j.Offset), j.Kind, j.TimeInForce
	e.checkKind(j.Kind, j.TimeInForce)
	e.setNumbers(b, j.Volume, record.OrderNumbers{
		Price: e.number("Price", Decimal(j.Price)), TriggerPrice: e.number("TriggerPrice", Decimal(j.TriggerPrice)),
		Quantity: e.number("Quantity", Decimal(j.Quantity)), Lot: e.streams[j.Instrument].statedLot(),
	})
	e.stageTagged(record.TopicRequest, "Request", j.Request)
	e.stageText(record.TopicCause, "Cause", j.Cause)
	e.finishInAccounts(event, j.Instrument, j.OrderText, j.AccountText, j.Data, j.Fields)
}

// Other stages an event that has no type of its own.
func (e Stager[D]) Other(o *Other) {
	if o == nil {
		return
	}
	if o.Kind == "" {
		e.refuse(`Kind is missing: give one such as "recall-request"`)
	}
	event := len(e.staged)
	b := e.stage(e.accounts, record.TypeOtherEvent).OtherEvent()
	b.OrderID, b.Account = e.idOf(catalog.OrderID, o.OrderID, o.OrderText), e.idOf(catalog.AccountID, o.Account, o.AccountText)
	e.checkIDs(1, b.OrderID|b.Account)
	e.stageTagged(record.TopicKind, "Kind", o.Kind)
	e.finishInAccounts(event, o.Instrument, o.OrderText, o.AccountText, o.Data, o.Fields)
}

// finishInAccounts stages the texts that a rejection and an other event have in common.
func (e *Encoder) finishInAccounts(event int, instrument, orderText, accountText, data string, fields record.OwnFields) {
	e.inAccounts, e.hasAssets = true, true
	e.stageText(record.TopicInstrument, "Instrument", instrument)
	e.stageText(record.TopicOrderText, "OrderText", orderText)
	e.stageText(record.TopicAccountText, "AccountText", accountText)
	e.stageData(data)
	e.stagePacked(event, fields)
}

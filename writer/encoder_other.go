//go:build linux

package writer

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// This file stages the events that lie in the accounts' stream although they may name an instrument.

// Rejection stages a request that had no effect. Its numbers may be negative, because that may be the cause.
func (e Stager[D]) Rejection(j *Rejection[D]) {
	if j == nil {
		return
	}
	o := orderEvent{orderText: j.OrderText, clientText: j.ClientOrderText, accountText: j.AccountText}
	o.OrderID, o.ClientOrderID, o.Account = j.OrderID, j.ClientOrderID, j.Account
	e.completeIDs(&o)
	o.Side, o.Offset, o.Kind, o.TimeInForce = e.optionalSide(j.Side), e.offset(j.Offset), j.Kind, j.TimeInForce
	e.checkKind(j.Kind, j.TimeInForce)
	n := &o.numbers
	n.Price, n.TriggerPrice = e.number("Price", Decimal(j.Price)), e.number("TriggerPrice", Decimal(j.TriggerPrice))
	switch {
	case j.Volume == 0:
		n.Quantity, n.Lot = e.number("Quantity", Decimal(j.Quantity)), e.streams[j.Instrument].statedLot()
	case isStated(j.Quantity):
		e.refuseMixed()
	case j.Volume < -unitsMax, j.Volume > unitsMax:
		e.refuseDigits("Volume", j.Volume)
	default:
		n.Quantity, o.InLots = inLots(j.Volume), 1
	}
	event := e.stageOrderRecord(e.accounts, record.TypeRejection, &o)
	e.stageTagged(record.TopicClientOrderText, "ClientOrderText", j.ClientOrderText)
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
	e.limitIDs(b.OrderID | b.Account)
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

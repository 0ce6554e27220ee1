package feed

import (
	"cmp"
	"maps"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

// This file converts what a foreign engine's writer has taken as sent.

// number returns "" for one that was not stated.
func (c *converter) number(n record.Number) string {
	if !n.IsStated {
		return ""
	}
	return c.decimal(n.Units, n.Decimals)
}

func (c *converter) setNumbers(t *feedpb.Trade, n *record.TradeNumbers) {
	t.Price, t.Volume = c.number(n.Price), n.Volume()
	if n.Unit != 0 {
		t.Quantity = c.quantity(t.Volume, c.terms.Lot)
	} else {
		t.Quantity = c.number(n.Quantity)
	}
}

// size returns one of an event's quantities as the feed has it.
func (c *converter) size(b *record.DecimalOrder, n record.Number) (quantity string, volume int64) {
	volume, _ = b.Volume(n)
	if b.InLots != 0 {
		return "", volume
	}
	return c.number(n), volume
}

func (c *converter) decimalOrder(e *feedpb.Event, b *record.DecimalOrder) {
	n := b.Numbers()
	price, side, offset := c.number(n.Price), feedpb.Side(b.Side), feedpb.Offset(b.Offset)
	quantity, volume := c.size(b, n.Quantity)
	orderText, accountText := c.said(record.TopicOrderText), c.said(record.TopicAccountText)
	clientText := cmp.Or(c.said(record.TopicClientOrderText), encodedText(b.ClientOrderID))
	e.AsSent = b.InLots == 0
	switch b.Type {
	case record.TypeDecimalAmend, record.TypeEngineAmend:
		a := &feedpb.Amend{
			OrderId: b.OrderID, OrderText: orderText, ClientOrderId: b.ClientOrderID, ClientOrderText: clientText, Account: b.Account, AccountText: accountText,
			Side: side, Offset: offset, Price: price, Quantity: quantity, Volume: volume, OldPrice: c.number(n.OldPrice), KeptPriority: b.KeptPriority != 0,
		}
		a.OldQuantity, a.OldVolume = c.size(b, n.OldQuantity)
		e.Body = &feedpb.Event_Amend{Amend: a}
	case record.TypeDecimalCancel, record.TypeEngineCancel:
		e.Body = &feedpb.Event_Cancel{Cancel: &feedpb.Cancel{
			OrderId: b.OrderID, OrderText: orderText, ClientOrderId: b.ClientOrderID, ClientOrderText: clientText, Account: b.Account, AccountText: accountText,
			Side: side, Offset: offset, Price: price, Quantity: quantity, Volume: volume, Reason: feedpb.CancelReason(b.Reason),
		}}
	case record.TypeRejection:
		e.Instrument = c.said(record.TopicInstrument)
		e.Body = &feedpb.Event_Rejection{Rejection: &feedpb.Rejection{
			OrderId: b.OrderID, OrderText: orderText, ClientOrderId: b.ClientOrderID, ClientOrderText: clientText, Account: b.Account, AccountText: accountText,
			Side: side, Offset: offset, Price: price, Quantity: quantity, Volume: volume, Kind: feedpb.Kind(b.Kind), TimeInForce: feedpb.TimeInForce(b.TimeInForce),
			TriggerPrice: c.number(n.TriggerPrice), Request: c.said(record.TopicRequest), Cause: c.said(record.TopicCause),
		}}
	default:
		o := &feedpb.Order{
			OrderId: b.OrderID, OrderText: orderText, ClientOrderId: b.ClientOrderID, ClientOrderText: clientText, Account: b.Account, AccountText: accountText,
			Side: side, Offset: offset, Price: price, Quantity: quantity, Volume: volume, Kind: feedpb.Kind(b.Kind), TimeInForce: feedpb.TimeInForce(b.TimeInForce),
			Trigger: feedpb.Trigger(b.Trigger), TriggerPrice: c.number(n.TriggerPrice), ValidUntil: b.ValidUntil,
		}
		o.DisplayQuantity, o.Display = c.size(b, n.Display)
		if b.Type == record.TypeDecimalTrigger || b.Type == record.TypeEngineTrigger {
			e.Body = &feedpb.Event_Trigger{Trigger: o}
		} else {
			e.Body = &feedpb.Event_Order{Order: o}
		}
	}
}

func (c *converter) other(e *feedpb.Event, b *record.OtherEvent) {
	e.Instrument = c.said(record.TopicInstrument)
	e.Body = &feedpb.Event_Other{Other: &feedpb.Other{
		Kind: c.said(record.TopicKind), Account: b.Account, AccountText: c.said(record.TopicAccountText), OrderId: b.OrderID, OrderText: c.said(record.TopicOrderText),
	}}
}

// fields returns the present event's own fields, or nil.
func (c *converter) fields() map[string]string {
	packed := c.said(record.TopicFields)
	if packed == "" {
		return nil
	}
	return maps.Collect(record.OwnFields(packed).All())
}

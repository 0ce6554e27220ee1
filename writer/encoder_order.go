//go:build linux

package writer

import (
	"cmp"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// orderEvent is an event in the life of an order, after its checks.
type orderEvent struct {
	record.DecimalOrder // its ids are as the engine gave them
	numbers             record.OrderNumbers

	orderField                         string // the name of orderText in the entry
	orderText, clientText, accountText string
	data                               string
	fields                             record.OwnFields
}

// countInTicks makes it an event with a volume, whose prices are multiples of the instrument's unit.
func (o *orderEvent) countInTicks(of *stream) { o.InLots, o.Unit = 1, uint32(of.unit.Units) }

// Order stages an accepted order.
func (e Stager[D]) Order(o *Order[D]) { e.order(o, record.TypeEngineOrder) }

// Trigger stages the trigger of a stop order.
func (e Stager[D]) Trigger(o *Order[D]) { e.order(o, record.TypeEngineTrigger) }

func (e Stager[D]) order(o *Order[D], kind record.Type) {
	if o == nil || !e.findFor(o.Instrument, o.Volume != 0) {
		return
	}
	event := orderEvent{orderField: "IDText", orderText: o.IDText, clientText: o.ClientOrderText, accountText: o.AccountText, data: o.Data, fields: o.Fields}
	event.OrderID, event.ClientOrderID, event.Account = o.ID, o.ClientOrderID, o.Account
	if o.Volume != 0 || kind == record.TypeEngineOrder {
		e.side(o.Side)
	}
	event.Side, event.Offset, event.Kind, event.TimeInForce = e.optionalSide(o.Side), e.offset(o.Offset), o.Kind, o.TimeInForce
	e.checkKind(o.Kind, o.TimeInForce)
	event.Trigger, event.ValidUntil = e.trigger(o.Trigger, isStated(o.TriggerPrice)), e.optionalDate("ValidUntil", o.ValidUntil)
	if o.Volume != 0 {
		event.countInTicks(e.current)
		e.measureOrderInLots(o, &event.numbers)
	} else {
		e.measureOrder(o, &event.numbers)
	}
	e.stageOrder(kind, &event)
}

func (e Stager[D]) measureOrder(o *Order[D], n *record.OrderNumbers) {
	if o.Display != 0 {
		e.refuseMixed()
	}
	n.Price, n.Quantity, n.Lot = e.number("Price", Decimal(o.Price)), e.quantity("Quantity", Decimal(o.Quantity)), e.current.statedLot()
	n.TriggerPrice, n.Display = e.number("TriggerPrice", Decimal(o.TriggerPrice)), e.quantity("DisplayQuantity", Decimal(o.DisplayQuantity))
}

func (e Stager[D]) measureOrderInLots(o *Order[D], n *record.OrderNumbers) {
	if isStated(o.Quantity) || isStated(o.DisplayQuantity) {
		e.refuseMixed()
	}
	n.Price, n.Quantity = e.priceInUnits("Price", Decimal(o.Price)), inLots(e.lots("Volume", o.Volume, 1))
	if cmp.Or(o.Kind, record.Limit).Priced() {
		e.requirePrice(Decimal(o.Price))
	}
	e.requireTick(Decimal(o.Price), n.Price)
	n.TriggerPrice, n.Display = e.priceInUnits("TriggerPrice", Decimal(o.TriggerPrice)), inLots(o.Display)
	if o.Trigger != 0 && !isStated(o.TriggerPrice) {
		e.refuse("TriggerPrice is missing: a stop order with a volume needs it")
	}
	if o.Display < 0 || o.Display >= record.DisplayMax {
		e.refuse("Display %d: use 0 to %d lots", o.Display, int64(record.DisplayMax-1))
	}
}

// Amend stages the change of an order.
func (e Stager[D]) Amend(a *Amend[D]) {
	if a == nil || !e.findFor(a.Instrument, a.Volume != 0) {
		return
	}
	event := orderEvent{orderField: "OrderText", orderText: a.OrderText, clientText: a.ClientOrderText, accountText: a.AccountText, data: a.Data, fields: a.Fields}
	event.OrderID, event.ClientOrderID, event.Account = a.OrderID, a.ClientOrderID, a.Account
	event.Side, event.Offset = e.optionalSide(a.Side), e.offset(a.Offset)
	if a.KeptPriority {
		event.KeptPriority = 1
	}
	if a.Volume != 0 {
		event.countInTicks(e.current)
		e.measureAmendInLots(a, &event.numbers)
	} else {
		e.measureAmend(a, &event.numbers)
	}
	e.stageOrder(record.TypeEngineAmend, &event)
}

func (e Stager[D]) measureAmend(a *Amend[D], n *record.OrderNumbers) {
	if a.OldVolume != 0 {
		e.refuse("Volume 0: use 1 or more lots, or give the old volume as a quantity")
	}
	n.Price, n.Quantity, n.Lot = e.number("Price", Decimal(a.Price)), e.quantity("Quantity", Decimal(a.Quantity)), e.current.statedLot()
	n.OldPrice, n.OldQuantity = e.number("OldPrice", Decimal(a.OldPrice)), e.quantity("OldQuantity", Decimal(a.OldQuantity))
}

func (e Stager[D]) measureAmendInLots(a *Amend[D], n *record.OrderNumbers) {
	if isStated(a.Quantity) || isStated(a.OldQuantity) {
		e.refuseMixed()
	}
	e.side(a.Side)
	n.Price, n.Quantity = e.priceInUnits("Price", Decimal(a.Price)), inLots(e.lots("Volume", a.Volume, 1))
	e.requirePrice(Decimal(a.Price))
	n.OldPrice, n.OldQuantity = e.priceInUnits("OldPrice", Decimal(a.OldPrice)), inLots(e.lots("OldVolume", a.OldVolume, 0))
	changesPrice := n.OldPrice.Units != 0 && n.OldPrice != n.Price
	if changesPrice { // an order may keep a price on an earlier tick
		e.requireTick(Decimal(a.Price), n.Price)
	}
}

// Cancel stages the removal of an order, or of a part.
func (e Stager[D]) Cancel(c *Cancel[D]) {
	if c == nil || !e.findFor(c.Instrument, c.Volume != 0) {
		return
	}
	event := orderEvent{orderField: "OrderText", orderText: c.OrderText, clientText: c.ClientOrderText, accountText: c.AccountText, data: c.Data, fields: c.Fields}
	event.OrderID, event.ClientOrderID, event.Account = c.OrderID, c.ClientOrderID, c.Account
	event.Side, event.Offset, event.Reason = e.optionalSide(c.Side), e.offset(c.Offset), e.reason(c.Reason)
	n := &event.numbers
	switch {
	case c.Volume == 0:
		n.Price, n.Quantity, n.Lot = e.number("Price", Decimal(c.Price)), e.quantity("Quantity", Decimal(c.Quantity)), e.current.statedLot()
	case isStated(c.Quantity):
		e.refuseMixed()
	default:
		event.countInTicks(e.current)
		n.Price, n.Quantity = e.priceInUnits("Price", Decimal(c.Price)), inLots(e.lots("Volume", c.Volume, 1))
	}
	if c.Side == 0 && c.Volume != 0 { // the lake's rows in ticks have a side, so this one keeps its price as sent
		event.Unit, n.Price = 0, e.number("Price", Decimal(c.Price))
	}
	e.stageOrder(record.TypeEngineCancel, &event)
}

// stageOrder stages an event of the current instrument, and its texts.
func (e *Encoder) stageOrder(kind record.Type, o *orderEvent) {
	e.completeIDs(o)
	e.requireID(o.OrderID)
	if o.Unit != 0 && o.clientText != "" {
		e.checkText("ClientOrderText", o.clientText, record.OrderNameMax)
	}
	if e.isEarlier {
		e.stageEarlierOrder(kind, o)
		return
	}
	e.stageOrderTexts(e.stageOrderRecord(e.current, kind, o), o)
}

// completeIDs gives an event the numbers of its texts.
func (e *Encoder) completeIDs(o *orderEvent) {
	o.OrderID = e.idOf(catalog.OrderID, o.OrderID, o.orderText)
	o.ClientOrderID = e.clientID(o.ClientOrderID, o.clientText)
	o.Account = e.idOf(catalog.AccountID, o.Account, o.accountText)
	e.limitIDs(o.OrderID | o.Account)
}

// clientID is idOf for a client's order id, and checks it. The number of a text may be above 2^63-1.
func (e *Encoder) clientID(number uint64, text string) uint64 {
	if text == "" {
		e.limitIDs(number)
		return number
	}
	derived, _ := clientid.Of(text)
	if number != 0 && number != derived {
		e.limitIDs(number)
		return e.idOf(catalog.ClientOrderID, number, text)
	}
	if e.hasLabels(catalog.ClientOrderID) {
		e.numberOfText(catalog.ClientOrderID, text) // it may refuse
	}
	e.labelling.forms.Alone.Add(catalog.ClientOrderID)
	return derived
}

// stageOrderRecord returns the record's place among the staged ones.
func (e *Encoder) stageOrderRecord(s *stream, kind record.Type, o *orderEvent) (event int) {
	b := e.stage(s, kind).DecimalOrder()
	o.Header = b.Header
	*b = o.DecimalOrder
	b.SetNumbers(o.numbers)
	return len(e.staged) - 1
}

func (e *Encoder) stageOrderTexts(event int, o *orderEvent) {
	if len(o.orderText)|len(o.clientText)|len(o.accountText)|len(o.data)|len(o.fields) == 0 {
		return
	}
	e.stageTagged(record.TopicClientOrderText, "ClientOrderText", o.clientText)
	e.stageText(record.TopicOrderText, o.orderField, o.orderText)
	e.stageText(record.TopicAccountText, "AccountText", o.accountText)
	e.stageData(o.data)
	e.stagePacked(event, o.fields)
}

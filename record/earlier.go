package record

// Up to v0.8, a foreign engine's trade or order had one form with a volume, and another with a quantity. Now each kind of event has
// one type. The earlier forms are still read, are written while a cluster is upgraded, and give the lake its columns.

// IsEngineOrder reports whether the type is that of a foreign engine's order, trigger, amend or cancel. Its body is DecimalOrder.
func (t Type) IsEngineOrder() bool { return TypeEngineOrder <= t && t <= TypeEngineCancel }

// HasEarlierForm reports whether v0.8 stored such an event with another type.
func (t Type) HasEarlierForm() bool { return t.IsEngineTrade() || t.IsEngineOrder() }

// earlierTypes has the types that v0.8 stored in place of each.
var earlierTypes = [...]struct{ inTicks, inDecimals Type }{
	TypeEngineTrade: {TypeTradeExecuted, TypeDecimalTrade}, TypeEngineBust: {TypeTradeBusted, TypeDecimalBust},
	TypeEngineOrder: {TypeOrderInsert, TypeDecimalOrder}, TypeEngineTrigger: {TypeOrderTriggered, TypeDecimalTrigger},
	TypeEngineAmend: {TypeOrderAmend, TypeDecimalAmend}, TypeEngineCancel: {TypeOrderCancel, TypeDecimalCancel},
}

// PresentType returns the type that has replaced a foreign engine's earlier one. It returns any other type as it is.
func (t Type) PresentType() Type {
	for present := TypeEngineTrade; present <= TypeEngineCancel; present++ {
		if earlier := earlierTypes[present]; t == earlier.inTicks || t == earlier.inDecimals {
			return present
		}
	}
	return t
}

// Unit returns the PriceUnit of an event whose type HasEarlierForm. Its size is 0 unless the earlier form counts ticks.
// hasPrice is false if the event states no price, and so not the decimals.
func (r *Record) Unit() (size uint32, decimals uint8, hasPrice bool) {
	var scale storedScale
	switch trade, order := r.EngineTrade(), r.DecimalOrder(); {
	case r.Type.IsEngineOrder() && order.Unit != 0:
		size, scale = order.Unit, max(order.scales[0], order.scales[2])
	case r.Type.IsEngineTrade() && trade.isInLots():
		size, scale = trade.step, trade.scales&0xf
	}
	return size, scale.of(0).Decimals, scale != 0
}

// EarlierType returns the type of InEarlierForm.
func (r *Record) EarlierType() Type {
	if !r.Type.HasEarlierForm() {
		return r.Type
	}
	if size, _, _ := r.Unit(); size != 0 {
		return earlierTypes[r.Type].inTicks
	}
	return earlierTypes[r.Type].inDecimals
}

// InEarlierForm returns the record that v0.8 stored for an event whose type HasEarlierForm. That one lacks what other records
// said: the Unit, the named fees, and whether it StatesZero.
func (r *Record) InEarlierForm() Record {
	out := *r
	out.Type = r.EarlierType()
	switch {
	case r.Type.IsEngineTrade():
		out.setEarlierTrade(r.EngineTrade().Numbers())
	case !out.Type.IsDecimalOrder():
		out.setOrderInTicks(r.DecimalOrder())
	}
	return out
}

// setEarlierTrade keeps the ids, the side and the offsets.
func (r *Record) setEarlierTrade(n TradeNumbers) {
	b := r.DecimalTrade()
	b.MakerFee, b.TakerFee = n.MakerFee.MinorUnits, n.TakerFee.MinorUnits
	if n.Unit == 0 {
		b.SetNumbers(n.Price, n.Quantity, n.Lot)
		return
	}
	b.scales, b.lot = 0, 0
	r.TradeExecuted().Price, r.TradeExecuted().Volume = n.Price.Units/int64(n.Unit), n.Quantity.Units
}

func (r *Record) setOrderInTicks(from *DecimalOrder) {
	n, unit := from.Numbers(), int64(from.Unit)
	clear(r.Body[:])
	order := r.OrderInsert() // these lie there in all of the types
	order.OrderID, order.ClientOrderID, order.Account = from.OrderID, from.ClientOrderID, from.Account
	order.Price, order.Volume = n.Price.Units/unit, n.Quantity.Units
	switch r.Type {
	case TypeOrderAmend:
		b := r.OrderAmend()
		b.Side, b.Offset, b.KeptPriority = from.Side, from.Offset, from.KeptPriority
		b.OldPrice, b.OldVolume = n.OldPrice.Units/unit, n.OldQuantity.Units
	case TypeOrderCancel:
		b := r.OrderCancel()
		b.Side, b.Offset, b.Reason = from.Side, from.Offset, from.Reason
	default:
		order.Side, order.Offset, order.Kind, order.TimeInForce = from.Side, from.Offset, from.Kind, from.TimeInForce
		order.Trigger, order.TriggerPrice, order.ValidUntil = from.Trigger, n.TriggerPrice.Units/unit, from.ValidUntil
		order.SetDisplay(n.Display.Units)
	}
}

// StatesZero reports whether the earlier form of an event needs a note of TopicStatedZero.
func (b *DecimalOrder) StatesZero() bool {
	n := b.Numbers()
	optional := n.Price
	switch {
	case b.Unit == 0:
		return false
	case b.Type == TypeEngineAmend:
		optional = n.OldPrice
	case b.Type != TypeEngineCancel && (b.Kind == 0 || b.Kind.Priced()):
		return false
	}
	return optional.IsStated && optional.Units == 0
}

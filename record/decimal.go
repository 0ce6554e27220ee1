package record

import "unsafe"

// This file has the events that a foreign engine's writer takes as they were sent. Their prices and quantities are Numbers, so
// they need neither a tick nor a PriceUnit. Each also states the lot that its instrument had, if any, so that all readers count the same lots.

// DecimalTrade is a trade or a bust with a quantity, as v0.8 stored it. All but its numbers lie where a TradeExecuted has them.
type DecimalTrade struct {
	Header
	TradeID      uint64      // 48
	MakerOrderID uint64      // 56
	TakerOrderID uint64      // 64
	MakerAccount uint64      // 72
	TakerAccount uint64      // 80
	price        int64       // 88
	quantity     int64       // 96
	MakerFee     int64       // 104: minor units charged
	TakerFee     int64       // 112
	TakerSide    Side        // 120
	MakerOffset  Offset      // 121
	TakerOffset  Offset      // 122
	scales       storedScale // 123: the price's in the lower four bits, the quantity's in the upper
	lot          storedLot   // 124
}

// DecimalTrade views r, whose Type is TypeDecimalTrade or TypeDecimalBust.
func (r *Record) DecimalTrade() *DecimalTrade { return (*DecimalTrade)(unsafe.Pointer(r)) }

// Price returns the price.
func (b *DecimalTrade) Price() Number { return (b.scales & 0xf).of(b.price) }

// Quantity returns the amount of the base asset.
func (b *DecimalTrade) Quantity() Number { return (b.scales >> 4).of(b.quantity) }

// Lot returns the instrument's lot at that time.
func (b *DecimalTrade) Lot() Number { return b.lot.number() }

// SetNumbers sets what Price, Quantity and Lot return.
func (b *DecimalTrade) SetNumbers(price, quantity, lot Number) {
	var ofPrice, ofQuantity storedScale
	b.price, ofPrice = price.stored()
	b.quantity, ofQuantity = quantity.stored()
	b.scales, b.lot = ofPrice|ofQuantity<<4, storeLot(lot)
}

func (b *DecimalTrade) fields() []Field {
	return []Field{
		{"trade_id", b.TradeID}, {"maker_order_id", b.MakerOrderID}, {"taker_order_id", b.TakerOrderID},
		{"maker_account", b.MakerAccount}, {"taker_account", b.TakerAccount},
		{"price", b.Price().String()}, {"quantity", b.Quantity().String()}, {"maker_fee", b.MakerFee}, {"taker_fee", b.TakerFee},
		{"taker_side", b.TakerSide.String()}, {"maker_offset", b.MakerOffset.String()}, {"taker_offset", b.TakerOffset.String()},
		{"lot", b.Lot().String()},
	}
}

// DecimalOrder is an event in the life of an order: its entry, trigger, amend or cancel, or a rejection. A field is zero if it was not
// stated. A cancel without a quantity, or with 0, ends all that is left. After a trigger or an amend, what it does not state stays.
//
// A rejection is in AccountStream, because its instrument need not exist. A text of TopicInstrument names that.
type DecimalOrder struct {
	Header
	OrderID       uint64         // 48
	ClientOrderID uint64         // 56: its text has TopicClientOrderText; no OrderNamed precedes the record
	Account       uint64         // 64
	units         [4]int64       // 72: price, quantity, trigger price or old price, display or old quantity
	ValidUntil    uint32         // 104: yyyymmdd of a GTD order's last day
	lot           storedLot      // 108
	scales        [4]storedScale // 112: of units
	Side          Side           // 116
	Offset        Offset         // 117
	Kind          Kind           // 118
	TimeInForce   TimeInForce    // 119
	Trigger       Trigger        // 120
	Reason        CancelReason   // 121: of a cancel
	KeptPriority  uint8          // 122: 1 if an amend has kept the order's place in the queue
	InLots        uint8          // 123: 1 if the engine gave a volume: the quantities then count lots, and no lot is stated
	Unit          uint32         // 124: see TradeNumbers.Unit. It is 0 unless the type IsEngineOrder, and in a cancel without a side
}

// DecimalOrder views r, for whose Type IsDecimalOrder is true.
func (r *Record) DecimalOrder() *DecimalOrder { return (*DecimalOrder)(unsafe.Pointer(r)) }

// OrderNumbers are the numbers of a DecimalOrder.
type OrderNumbers struct {
	Price, Quantity       Number
	TriggerPrice, Display Number // not of an amend
	OldPrice, OldQuantity Number // only of an amend
	Lot                   Number // of the instrument at that time
}

// Numbers returns the event's prices and quantities.
func (b *DecimalOrder) Numbers() OrderNumbers {
	n := OrderNumbers{Price: b.number(0), Quantity: b.number(1), Lot: b.lot.number()}
	if b.isAmend() {
		n.OldPrice, n.OldQuantity = b.number(2), b.number(3)
	} else {
		n.TriggerPrice, n.Display = b.number(2), b.number(3)
	}
	return n
}

func (b *DecimalOrder) isAmend() bool { return b.Type == TypeDecimalAmend || b.Type == TypeEngineAmend }

func (b *DecimalOrder) number(i int) Number { return b.scales[i].of(b.units[i]) }

// SetNumbers sets what Numbers returns. The record must have its type.
func (b *DecimalOrder) SetNumbers(n OrderNumbers) {
	all := [...]Number{n.Price, n.Quantity, n.TriggerPrice, n.Display}
	if b.isAmend() {
		all[2], all[3] = n.OldPrice, n.OldQuantity
	}
	for i, number := range all {
		b.units[i], b.scales[i] = number.stored()
	}
	b.lot = storeLot(n.Lot)
}

// Volume returns one of the event's quantities in lots, like Number.Lots.
func (b *DecimalOrder) Volume(quantity Number) (lots int64, isWhole bool) {
	if b.InLots != 0 {
		return quantity.Units, quantity.IsStated
	}
	return quantity.Lots(b.lot.number())
}

func (b *DecimalOrder) fields() []Field {
	n := b.Numbers()
	return []Field{
		{"order_id", b.OrderID}, {"client_order_id", b.ClientOrderID}, {"account", b.Account},
		{"price", n.Price.String()}, {"quantity", n.Quantity.String()}, {"trigger_price", n.TriggerPrice.String()}, {"display", n.Display.String()},
		{"old_price", n.OldPrice.String()}, {"old_quantity", n.OldQuantity.String()}, {"valid_until", uint64(b.ValidUntil)}, {"lot", n.Lot.String()},
		{"side", b.Side.String()}, {"offset", b.Offset.String()}, {"kind", b.Kind.String()}, {"time_in_force", b.TimeInForce.String()},
		{"trigger", b.Trigger.String()}, {"reason", b.Reason.String()}, {"kept_priority", uint64(b.KeptPriority)}, {"in_lots", uint64(b.InLots)},
	}
}

// OtherEvent is an event that has no type of its own, in AccountStream. Its texts say the rest: TopicKind, and perhaps TopicInstrument.
type OtherEvent struct {
	Header
	OrderID uint64 // 48
	_       uint64
	Account uint64 // 64
	_       [56]byte
}

// OtherEvent views r, whose Type is TypeOtherEvent.
func (r *Record) OtherEvent() *OtherEvent { return (*OtherEvent)(unsafe.Pointer(r)) }

// IsDecimalTrade reports whether records of the type have the body DecimalTrade.
func (t Type) IsDecimalTrade() bool { return t == TypeDecimalTrade || t == TypeDecimalBust }

// IsDecimalOrder reports whether records of the type have the body DecimalOrder.
func (t Type) IsDecimalOrder() bool {
	isOfV08 := TypeDecimalOrder <= t && t <= TypeRejection
	return isOfV08 || t.IsEngineOrder()
}

// IsTradeOrBust reports whether Record.TradeExecuted gives the ids and sides of the type's records.
func (t Type) IsTradeOrBust() bool {
	return t == TypeTradeExecuted || t == TypeTradeBusted || t.IsDecimalTrade() || t.IsEngineTrade()
}

var (
	_ = [1]struct{}{}[Size-unsafe.Sizeof(DecimalTrade{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(DecimalOrder{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(OtherEvent{})]
	_ = [1]struct{}{}[unsafe.Offsetof(TradeExecuted{}.TakerOffset)-unsafe.Offsetof(DecimalTrade{}.TakerOffset)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.Account)-unsafe.Offsetof(DecimalOrder{}.Account)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.Account)-unsafe.Offsetof(OtherEvent{}.Account)]
)

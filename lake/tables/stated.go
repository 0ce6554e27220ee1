package tables

// A foreign engine may state prices and quantities as decimals. Such an event is a row of the same table as one in ticks and
// lots. Its price_ticks is 0, and so is its volume unless that is whole. The stated_ columns restore the record.

import (
	"fmt"
	"math/bits"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
)

// priceOfNumber returns zeros for a number that was not stated.
func priceOfNumber(n record.Number) Price { return finalPrice(n.Units, int(n.Decimals)) }

// stating returns a number as a column has it. It reuses the memory of a.
func (a derivedAmount) stating(n record.Number) derivedAmount {
	if !n.IsStated {
		return nil
	}
	value := priceOfNumber(n)
	return append(a[:0], value[:]...)
}

// price is the inverse of priceOfNumber.
func (w *words) price(p Price) record.Number {
	high, low, sign := magnitudeOf(p)
	one := powers[PriceDecimals]
	whole, fraction := bits.Div64(high%one, low, one)
	rest, _ := record.MakeNumber(int64(fraction), PriceDecimals)
	n, fits := record.MakeNumber(sign*(int64(whole*powers[rest.Decimals])+rest.Units), rest.Decimals)
	isExact := fits && priceOfNumber(n) == p
	if !isExact && w.err == nil {
		w.err = fmt.Errorf("tables: a price or quantity has more than %d digits: %w", record.NumberDigitsMax, record.ErrCorrupt)
	}
	return n
}

// number is the inverse of stating.
func (w *words) number(a derivedAmount) record.Number {
	if a == nil {
		return record.Number{}
	}
	return w.price(a.bytes())
}

// orNull is of, but returns "" for 0.
func (n names) orNull(v uint8) string {
	if v == 0 {
		return ""
	}
	return n.of(v)
}

// trade is a row of the table trades.
type trade struct {
	Trade
	StatedQuantity derivedAmount `parquet:"stated_quantity,decimal(12:38),optional"` // null if the engine gave a volume
	StatedLot      derivedAmount `parquet:"stated_lot,dict,decimal(12:38),optional"`
	marked
}

func (t *trade) set(r *record.Record, s Scale) {
	t.Trade.set(r, s)
	if !r.Type.IsDecimalTrade() {
		t.StatedQuantity, t.StatedLot = nil, nil
		return
	}
	b := r.DecimalTrade()
	t.Price, t.PriceTicks = priceOfNumber(b.Price()), 0
	t.Volume, _ = b.Quantity().Lots(b.Lot())
	t.StatedQuantity, t.StatedLot = t.StatedQuantity.stating(b.Quantity()), t.StatedLot.stating(b.Lot())
}

func (t *trade) recordType() (record.Type, error) {
	if t.StatedQuantity != nil {
		return record.TypeDecimalTrade, nil
	}
	return record.TypeTradeExecuted, nil
}

func (t *trade) bustType() (record.Type, error) {
	if t.StatedQuantity != nil {
		return record.TypeDecimalBust, nil
	}
	return record.TypeTradeBusted, nil
}

func (t *trade) restore(r *record.Record) error {
	w := words{t.Trade.restore(r)}
	if r.Type.IsDecimalTrade() {
		r.DecimalTrade().SetNumbers(w.price(t.Price), w.number(t.StatedQuantity), w.number(t.StatedLot))
	}
	return w.err
}

// The words of the column stated_in.
const inQuantity, inLots = "quantity", "lots"

var (
	statedUnits      = names{inQuantity, inLots} // by record.DecimalOrder.InLots
	statedEffects    = append(names{takers[0]}, effects[1:]...)
	decimalOrderType = names{record.TypeDecimalOrder: "insert", record.TypeDecimalCancel: "cancel", record.TypeDecimalAmend: "amend", record.TypeDecimalTrigger: "trigger"}
)

// statedOrder has the further columns of a record.DecimalOrder in order_events. They are null for other records.
type statedOrder struct {
	StatedIn          string        `parquet:"stated_in,dict,optional"` // what its quantities count
	LacksPrice        bool          `parquet:"lacks_price,optional"`    // the column price cannot be null
	StatedQuantity    derivedAmount `parquet:"stated_quantity,decimal(12:38),optional"`
	StatedDisplay     derivedAmount `parquet:"stated_display,decimal(12:38),optional"`
	StatedOldPrice    derivedAmount `parquet:"stated_old_price,decimal(12:38),optional"`
	StatedOldQuantity derivedAmount `parquet:"stated_old_quantity,decimal(12:38),optional"`
	StatedLot         derivedAmount `parquet:"stated_lot,dict,decimal(12:38),optional"`
}

func (e *orderEvent) setDecimal(b *record.DecimalOrder) {
	n, old := b.Numbers(), e.statedOrder
	*e = orderEvent{
		Head: e.Head, Event: decimalOrderType.of(uint8(b.Type)), OrderID: int64(b.OrderID), ClientOrderID: int64(b.ClientOrderID), Account: int64(b.Account),
		Side: takers.of(uint8(b.Side)), PositionEffect: statedEffects.of(uint8(b.Offset)), Price: priceOfNumber(n.Price),
		Kind: kinds.orNull(uint8(b.Kind)), TimeInForce: validity.orNull(uint8(b.TimeInForce)),
		Reason: reasons.orNull(uint8(b.Reason)), Trigger: triggers.orNull(uint8(b.Trigger)),
	}
	e.StatedIn, e.LacksPrice, e.StatedLot = statedUnits.of(b.InLots), !n.Price.IsStated, old.StatedLot.stating(n.Lot)
	e.StatedQuantity, e.StatedDisplay = old.StatedQuantity.stating(n.Quantity), old.StatedDisplay.stating(n.Display)
	e.StatedOldPrice, e.StatedOldQuantity = old.StatedOldPrice.stating(n.OldPrice), old.StatedOldQuantity.stating(n.OldQuantity)
	e.Volume, _ = b.Volume(n.Quantity)
	e.Display, _ = b.Volume(n.Display)
	if lots, isWhole := b.Volume(n.OldQuantity); isWhole {
		e.OldVolume = new(lots)
	}
	if n.TriggerPrice.IsStated {
		e.TriggerPrice = new(priceOfNumber(n.TriggerPrice))
	}
	if b.ValidUntil != 0 {
		e.ValidUntil = dateOf(b.ValidUntil)
	}
	if b.Type == record.TypeDecimalAmend {
		e.KeptPriority = new(b.KeptPriority != 0)
	}
}

func (e *orderEvent) restoreDecimal(b *record.DecimalOrder) error {
	var w words
	b.OrderID, b.ClientOrderID, b.Account = uint64(e.OrderID), uint64(e.ClientOrderID), uint64(e.Account)
	b.Side, b.Offset = record.Side(w.read(takers, e.Side)), record.Offset(w.read(statedEffects, e.PositionEffect))
	b.Kind, b.TimeInForce = record.Kind(w.read(kinds, e.Kind)), record.TimeInForce(w.read(validity, e.TimeInForce))
	b.Trigger, b.Reason = record.Trigger(w.read(triggers, e.Trigger)), record.CancelReason(w.read(reasons, e.Reason))
	b.KeptPriority, b.InLots = flag(orZero(e.KeptPriority)), w.read(statedUnits, e.StatedIn)
	if e.ValidUntil != 0 {
		b.ValidUntil = dayOf(e.ValidUntil)
	}
	n := record.OrderNumbers{
		Quantity: w.number(e.StatedQuantity), Display: w.number(e.StatedDisplay), Lot: w.number(e.StatedLot),
		OldPrice: w.number(e.StatedOldPrice), OldQuantity: w.number(e.StatedOldQuantity),
	}
	if !e.LacksPrice {
		n.Price = w.price(e.Price)
	}
	if e.TriggerPrice != nil {
		n.TriggerPrice = w.price(*e.TriggerPrice)
	}
	b.SetNumbers(n)
	return w.err
}

// Decimals says how many decimals the stated prices and quantities of some records need. Rejections do not count.
type Decimals struct {
	Price, Quantity uint8
	HasQuantities   bool
}

// Learn takes any record.
func (d *Decimals) Learn(r *record.Record) {
	switch {
	case feature.OfEarlierForm(r) != feature.AsSent:
	case r.Type.IsEngineTrade():
		n := r.EngineTrade().Numbers()
		d.Add(Decimals{n.Price.Decimals, n.Quantity.Decimals, true})
	case r.Type.IsDecimalTrade():
		b := r.DecimalTrade()
		d.Add(Decimals{b.Price().Decimals, b.Quantity().Decimals, true})
	case r.Type.IsDecimalOrder() && r.Type != record.TypeRejection:
		b := r.DecimalOrder()
		n := b.Numbers()
		d.Add(Decimals{
			Price:         max(n.Price.Decimals, n.OldPrice.Decimals, n.TriggerPrice.Decimals),
			Quantity:      max(n.Quantity.Decimals, n.OldQuantity.Decimals, n.Display.Decimals),
			HasQuantities: n.Quantity.IsStated && b.InLots == 0,
		})
	}
}

// Add makes d hold for the records of other too.
func (d *Decimals) Add(other Decimals) {
	*d = Decimals{max(d.Price, other.Price), max(d.Quantity, other.Quantity), d.HasQuantities || other.HasQuantities}
}

package tables

// A record of feature.OneForm has the row that its earlier form has, so that queries need not tell them apart. But no other row
// has its named fees, its price's unit, or most of its texts. So it needs some derived columns even while it is not finished, and a restore reads
// them. They are its own values: no rewrite drops them or derives them again.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
)

// OneFormColumn is true in the row of such a record, and otherwise null.
const OneFormColumn = "one_form"

// Forms says what is among some records.
type Forms struct {
	HasOneForm bool
	HasOwnFees bool // a trade or a bust has a named fee without a row in asset_entries
}

// Learn takes any record.
func (f *Forms) Learn(r *record.Record) { f.Add(Forms{r.Type.HasEarlierForm(), hasOwnFees(r)}) }

// Add makes f hold for the records of other too.
func (f *Forms) Add(other Forms) {
	*f = Forms{f.HasOneForm || other.HasOneForm, f.HasOwnFees || other.HasOwnFees}
}

// LevelOf returns the highest feature.OfEarlierForm in whole transactions. The tagged texts of an order with a volume do not
// count if only the client's id makes them tagged: that has had its column at every level.
func LevelOf(records []*record.Record) (level feature.Level) {
	var plain uint64 // the last such order
	for i, r := range records {
		if r.Type == record.TypeTaggedTexts && r.IsDetailOf(plain) {
			continue
		}
		level = max(level, feature.OfEarlierForm(r))
		if level < feature.AsSent && r.Type.IsEngineOrder() && hasTagsButNoFields(r, records[i+1:]) {
			plain = r.GlobalSeq
		}
	}
	return level
}

func hasTagsButNoFields(event *record.Record, after []*record.Record) bool {
	if len(after) == 0 || after[0].Type != record.TypeTaggedTexts {
		return false
	}
	var d record.Details
	return d.Read(event.GlobalSeq, after) == nil && d.Fields() == ""
}

// owner is implemented by the finished rows that may have own values.
type owner interface {
	// own sets the own values, and the columns that tell them from derived ones. It follows set and describe.
	own(*record.Record, *cursor)
	// unfinish clears the derived columns, except for the own values.
	unfinish()
}

// oneForm has the columns that all such rows have.
type oneForm struct {
	OneForm      bool  `parquet:"one_form,optional" own:"mark"`
	UnitSize     int64 `parquet:"unit_size,dict,optional" own:"mark"` // of the row's ticks, in 10^-unit_decimals
	UnitDecimals int32 `parquet:"unit_decimals,dict,optional" own:"mark"`
}

func oneFormOf(r *record.Record) oneForm {
	size, decimals, _ := r.Unit()
	return oneForm{r.Type.HasEarlierForm(), int64(size), int32(decimals)}
}

func (f *oneForm) scale() Scale {
	return scaleOfUnit(&record.PriceUnit{Size: uint32(f.UnitSize), Decimals: uint8(f.UnitDecimals)})
}

// priceOf returns the price of some ticks, or the zero value unless it was stated.
func (f *oneForm) priceOf(ticks int64, isStated bool) record.Number {
	if !isStated {
		return record.Number{}
	}
	return record.Number{Units: ticks * f.UnitSize, Decimals: uint8(f.UnitDecimals), IsStated: true}
}

// numberOfLots takes 0 for a number that was not stated.
func numberOfLots(lots int64) record.Number { return record.Number{Units: lots, IsStated: lots != 0} }

type tradeFees struct {
	MakerFeeAsset  string        `parquet:"maker_fee_asset,dict,optional" own:"value"`
	MakerFeeAmount derivedAmount `parquet:"maker_fee_amount,decimal(18:38),optional" own:"value"`
	TakerFeeAsset  string        `parquet:"taker_fee_asset,dict,optional" own:"value"`
	TakerFeeAmount derivedAmount `parquet:"taker_fee_amount,decimal(18:38),optional" own:"value"`
}

// feeScales has the decimals of a fee plus one, if the fee is an own value.
type feeScales struct {
	MakerFeeScale int32 `parquet:"maker_fee_scale,dict,optional" own:"mark"`
	TakerFeeScale int32 `parquet:"taker_fee_scale,dict,optional" own:"mark"`
}

func (t *finishedTrade) own(r *record.Record, c *cursor) {
	t.oneForm, t.tradeFees, t.feeScales, t.tradeTexts = oneFormOf(r), tradeFees{}, feeScales{}, tradeTexts{}
	if c.moveToOwn(&t.Head, &t.span) {
		t.tradeTexts, t.Marks = c.tradeTexts(), int32(c.said.Marks())
	}
	if !hasOwnFees(r) {
		return
	}
	n := r.EngineTrade().Numbers()
	t.MakerFeeAsset, t.MakerFeeAmount, t.MakerFeeScale = c.ownFee(&n.MakerFee)
	t.TakerFeeAsset, t.TakerFeeAmount, t.TakerFeeScale = c.ownFee(&n.TakerFee)
}

func hasOwnFees(r *record.Record) bool {
	return r.Type.IsEngineTrade() && r.EngineTrade().HasNamedFees()
}

func (c *cursor) ownFee(f *record.TradeFee) (asset string, _ derivedAmount, scale int32) {
	if !f.IsNamed() {
		return "", nil, 0
	}
	amount, _ := assetAmount(f.Units, 0, f.Decimals)
	return c.asset(bytes.TrimRight(f.Asset[:], "\x00")), c.keep(amount), int32(f.Decimals) + 1
}

func (t *finishedTrade) unfinish() {
	*t = finishedTrade{trade: t.trade, tradeFees: t.tradeFees, tradeTexts: t.tradeTexts, oneForm: t.oneForm, feeScales: t.feeScales, span: t.span}
	if !t.hasOwnTexts() {
		t.tradeTexts = tradeTexts{}
	}
	if t.MakerFeeScale == 0 {
		t.MakerFeeAsset, t.MakerFeeAmount = "", nil
	}
	if t.TakerFeeScale == 0 {
		t.TakerFeeAsset, t.TakerFeeAmount = "", nil
	}
}

// restoredTrade has the columns of a finishedTrade that a restore reads.
type restoredTrade struct {
	trade
	tradeFees
	tradeTexts
	oneForm
	feeScales
	span
}

type restoredBust struct{ restoredTrade }

func (b *restoredBust) recordType() (record.Type, error) { return b.bustType() }

func (t *restoredTrade) restore(r *record.Record) error {
	w := words{t.trade.restore(r)}
	if !t.OneForm || w.err != nil {
		return w.err
	}
	n := record.TradeNumbers{
		MakerFee: w.fee(t.MakerFee, t.MakerFeeAsset, t.MakerFeeAmount, t.MakerFeeScale),
		TakerFee: w.fee(t.TakerFee, t.TakerFeeAsset, t.TakerFeeAmount, t.TakerFeeScale),
	}
	if earlier := r.DecimalTrade(); r.Type.IsDecimalTrade() {
		n.Price, n.Quantity, n.Lot = earlier.Price(), earlier.Quantity(), earlier.Lot()
	} else {
		n.Price, n.Quantity, n.Unit = t.priceOf(t.PriceTicks, true), numberOfLots(t.Volume), uint32(t.UnitSize)
	}
	r.Type = r.Type.PresentType()
	if hasAll := r.EngineTrade().SetNumbers(&n); !hasAll {
		return errOwnFee
	}
	return w.err
}

var errOwnFee = fmt.Errorf("tables: a trade's record cannot have the fees of its row: %w", record.ErrCorrupt)

// fee is the inverse of ownFee.
func (w *words) fee(minorUnits int64, asset string, amount derivedAmount, scale int32) record.TradeFee {
	f := record.TradeFee{MinorUnits: minorUnits}
	if scale == 0 {
		return f
	}
	copy(f.Asset[:], asset)
	f.Decimals = uint8(scale - 1)
	stored, power := amount.bytes(), assetPower(f.Decimals)
	high, low, sign := magnitudeOf(stored)
	units, _ := bits.Div64(high%power, low, power)
	f.Units = sign * int64(units)
	again, _ := assetAmount(f.Units, 0, f.Decimals)
	if isExact := again == stored && amount != nil && f.IsNamed(); !isExact && w.err == nil {
		w.err = errOwnFee
	}
	return f
}

// magnitudeOf splits a decimal of 16 bytes.
func magnitudeOf(d [16]byte) (high, low uint64, sign int64) {
	high, low = binary.BigEndian.Uint64(d[:8]), binary.BigEndian.Uint64(d[8:])
	if int64(high) >= 0 {
		return high, low, 1
	}
	low, borrow := bits.Sub64(0, low, 0)
	return -high - borrow, low, -1
}

func (e *finishedOrderEvent) own(r *record.Record, c *cursor) {
	e.oneForm, e.OldPrice, e.orderTexts = oneFormOf(r), nil, orderTexts{}
	if c.moveToOwn(&e.Head, &e.span) {
		e.orderTexts = c.orderTexts()
	}
	if e.UnitSize == 0 {
		return
	}
	b := r.DecimalOrder()
	e.LacksPrice, e.StatesZero = !b.Numbers().Price.IsStated, b.StatesZero()
	if r.Type == record.TypeEngineAmend {
		e.OldPrice = c.keep(e.scale().price(*e.OldPriceTicks))
	}
}

func (e *finishedOrderEvent) unfinish() {
	*e = finishedOrderEvent{orderEvent: e.orderEvent, OldPrice: e.OldPrice, orderTexts: e.orderTexts, oneForm: e.oneForm, span: e.span}
	if !e.hasOwnTexts() {
		e.orderTexts = orderTexts{}
	}
	if e.UnitSize == 0 {
		e.OldPrice = nil
	}
}

// restoredOrderEvent has the columns of a finishedOrderEvent that a restore reads.
type restoredOrderEvent struct {
	orderEvent
	orderTexts
	oneForm
	span
}

func (e *restoredOrderEvent) restore(r *record.Record) error {
	if err := e.orderEvent.restore(r); err != nil || !e.OneForm {
		return err
	}
	earlier := *r
	r.Type = r.Type.PresentType()
	if !earlier.Type.IsDecimalOrder() {
		e.restoreFromTicks(r.DecimalOrder(), &earlier)
	}
	return nil
}

func (e *restoredOrderEvent) restoreFromTicks(b *record.DecimalOrder, earlier *record.Record) {
	order := earlier.OrderInsert() // ids, price and volume lie there in all of the types
	*b = record.DecimalOrder{Header: b.Header, OrderID: order.OrderID, ClientOrderID: order.ClientOrderID, Account: order.Account, InLots: 1, Unit: uint32(e.UnitSize)}
	n := record.OrderNumbers{Price: e.priceOf(order.Price, !e.LacksPrice), Quantity: numberOfLots(order.Volume)}
	switch amend, cancel := earlier.OrderAmend(), earlier.OrderCancel(); earlier.Type {
	case record.TypeOrderAmend:
		b.Side, b.Offset, b.KeptPriority = amend.Side, amend.Offset, amend.KeptPriority
		n.OldPrice, n.OldQuantity = e.priceOf(amend.OldPrice, amend.OldPrice != 0 || e.StatesZero), numberOfLots(amend.OldVolume)
	case record.TypeOrderCancel:
		b.Side, b.Offset, b.Reason = cancel.Side, cancel.Offset, cancel.Reason
	default:
		b.Side, b.Offset, b.Kind, b.TimeInForce, b.Trigger, b.ValidUntil = order.Side, order.Offset, order.Kind, order.TimeInForce, order.Trigger, order.ValidUntil
		n.TriggerPrice, n.Display = e.priceOf(order.TriggerPrice, order.Trigger != 0), numberOfLots(order.Display())
	}
	b.SetNumbers(n)
}

// restoredAs gives a table the type of row that restores the records of a file with own values.
func restoredAs[R any, P row[R]](t *Table) *Table {
	t.finished.read, t.finished.pick = readRecords[R, P], pickRecords[R, P]
	return t
}

// OwnValues returns the derived columns that may have a value in a row that is not finished. No other table has that value.
func (t *Table) OwnValues() (names []string) {
	if t.finished == nil {
		return nil
	}
	for _, f := range t.finished.fields {
		if f.own == "value" {
			names = append(names, f.name)
		}
	}
	return names
}

// mayHaveOwnValues is also true if the file does not count its nulls.
func mayHaveOwnValues(f *parquet.File) bool {
	column, exists := f.Schema().Lookup(OneFormColumn)
	return exists && slices.ContainsFunc(f.RowGroups(), func(g parquet.RowGroup) bool {
		chunk, isOfFile := g.ColumnChunks()[column.ColumnIndex].(*parquet.FileColumnChunk)
		return !isOfFile || chunk.NullCount() < g.NumRows()
	})
}

// formToRestore returns the table whose rows have all that restores the records of a file.
func (t *Table) formToRestore(f *parquet.File) *Table {
	if t.finished != nil && mayHaveOwnValues(f) {
		return t.finished
	}
	return t
}

// HasOwnValues reports whether the rows of some groups need the derived columns, even without details.
func HasOwnValues(groups []Group) bool {
	return slices.ContainsFunc(groups, func(g Group) bool {
		return slices.ContainsFunc(g.Records, func(r *record.Record) bool { return r.Type.HasEarlierForm() })
	})
}

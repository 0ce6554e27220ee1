package query

// This file has the columns that only another engine's tables show, and turns what that engine has not stated into null.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// foreignColumns returns the expressions with which a table of another engine ends. key is that of the window.
func (c *cut) foreignColumns(t *tables.Table, key string) (columns []string) {
	for _, name := range derivedColumns[t] {
		columns = append(columns, withName(c.shownDerived(t, name), name))
	}
	if t == tables.OrderEvents {
		columns = append(columns,
			c.quantityBeside("old_volume", "stated_old_quantity", key)+" AS old_quantity",
			c.quantityBeside("display", "stated_display", key)+" AS display_quantity")
	}
	for _, name := range asSentColumns[t] {
		if ownTypes[name] != "" {
			columns = append(columns, withName(c.shownOwn(name), name))
		}
	}
	if t.Has(tables.LastSeqColumn) {
		columns = append(columns, c.shownLast()+" AS "+tables.LastSeqColumn)
	}
	return columns
}

// shownLast returns the global sequence number of a row's last record.
func (c *cut) shownLast() string {
	if !c.facts.forms.HasOneForm {
		return "global_seq"
	}
	return "coalesce(" + tables.LastSeqColumn + ", global_seq)"
}

var ownTypes = map[string]string{"account_text": "VARCHAR", "data": "BLOB", "fields": "VARCHAR"}

// shownOwn returns data, fields or an opening's text, where only records of feature.AsSent have them.
func (c *cut) shownOwn(name string) string {
	if c.facts.asSent {
		return name
	}
	return "NULL::" + ownTypes[name]
}

func (c *cut) shownDerived(t *tables.Table, name string) string {
	needsLots := name == "base" || name == "quote" || name == "quantity"
	switch {
	case name == "fields":
		return c.shownOwn(name)
	case strings.Contains(name, "_fee_") && t == tables.Trades && c.statesAllFees():
		return name
	case strings.Contains(name, "_fee_"):
		return c.shownFee(name)
	case name == "old_price":
		return withDecimals(c.byForm(t, unlessLeftOut(name), name), c.facts.priceDecimals())
	case needsLots && c.lots.err != nil:
		return fmt.Sprintf("cast_to_type(error(%s), %s)", quote(unreadableLots(c.lots.err).Error()), name)
	case name == "quantity": // a lot counts as 1 until it is stated, but the files store no guess
		volume := "volume"
		if t == tables.OrderEvents {
			volume = c.byForm(t, volume, "if(stated_quantity IS NULL, NULL, volume)")
		}
		return withDecimals(fmt.Sprintf("coalesce(quantity, CAST(%s AS %s))", volume, priceType(tables.PriceDecimals)), c.quantityDecimals())
	}
	return name
}

// quantityBeside returns the quantity for a column of lots in order_events, or what the engine has stated in its place.
func (c *cut) quantityBeside(lots, stated, key string) string {
	if c.lots.err != nil { // try() would hide the error of statedLot
		return fmt.Sprintf("CAST(error(%s) AS %s)", quote(unreadableLots(c.lots.err).Error()), priceType(tables.PriceDecimals))
	}
	ofLots := func(lots string) string {
		return fmt.Sprintf("try(CAST(%s AS DECIMAL(26, 0)) * coalesce(%s, 1))", lots, statedLot("instrument", key))
	}
	quantity := ofLots("nullif(" + lots + ", 0)")
	quantity = c.byForm(tables.OrderEvents, quantity, fmt.Sprintf("if(stated_in = 'lots', %s, %s)", ofLots(stated), stated))
	return withDecimals(quantity, c.quantityDecimals())
}

// statedLot returns an instrument's lot, which is null while none is stated.
func statedLot(instrument, key string) string {
	return fmt.Sprintf("CAST(internal_stated(%s, 'lot', %s) AS DECIMAL(20, 12))", instrument, quote(key))
}

// quantityDecimals returns the decimals with which quantities are shown. A product with a price has those of both, and only
// 38 digits. A history without a stated quantity shows them all, as earlier releases do.
func (c *cut) quantityDecimals() int {
	if !c.facts.stated.HasQuantities || c.lots.err != nil {
		return tables.PriceDecimals
	}
	return max(int(c.facts.stated.Quantity), c.lots.decimals)
}

// byForm returns an expression that is inTicks for an event in ticks and lots, and inDecimals for one with stated numbers.
// The table must be of trades, busts or order events.
func (c *cut) byForm(t *tables.Table, inTicks, inDecimals string) string {
	if !c.facts.asSent {
		return inTicks
	}
	mark := "stated_quantity"
	if t == tables.OrderEvents {
		mark = "stated_in"
	}
	return fmt.Sprintf("if(%s IS NULL, %s, %s)", mark, inTicks, inDecimals)
}

// hasMark returns the condition that a row has one of some marks.
func (c *cut) hasMark(marks record.Marks) string {
	if !c.facts.asSent {
		return "false"
	}
	return fmt.Sprintf("(coalesce(marks, 0) & %d) <> 0", marks)
}

func (c *cut) unlessMarked(lacks record.Marks, name string) string {
	return fmt.Sprintf("if(%s, NULL, %s)", c.hasMark(lacks), name)
}

// namedAsset returns an asset, or null for the currency of a cluster that has none.
func (c *cut) namedAsset(name string) string {
	if c.facts.currency != record.NoCurrency {
		return name
	}
	return fmt.Sprintf("nullif(%s, %s)", name, quote(record.NoCurrency))
}

// feeMarks has the marks of the maker's fee and of the taker's.
var feeMarks = map[string]struct{ zero, lacks record.Marks }{
	"maker": {record.ZeroMakerFee, record.LacksMakerFee}, "taker": {record.ZeroTakerFee, record.LacksTakerFee},
}

// shownFee returns the amount or the asset of a fee. The files have 0 of the currency for one that was left out.
func (c *cut) shownFee(name string) string {
	side, part, _ := strings.Cut(name, "_fee_")
	marks := feeMarks[side]
	isZero := fmt.Sprintf(`"%s_fee_amount" = 0 AND "%[1]s_fee_asset" = %s`, side, quote(c.facts.currency))
	if part == "asset" {
		return fmt.Sprintf("if(%s AND NOT (%s), NULL, %s)", isZero, c.hasMark(marks.zero|marks.lacks), c.namedAsset(name))
	}
	return fmt.Sprintf("if(%s AND NOT (%s), NULL, %s)", isZero, c.hasMark(marks.zero), c.unlessMarked(marks.lacks, name))
}

// lacking has the mark of each column of account_updates that may have been left out.
var lacking = map[string]record.Marks{
	"balance": record.LacksBalance, "frozen": record.LacksFrozen, "margin": record.LacksMargin, "realised": record.LacksRealised, "fees": record.LacksFees,
	"long_today": record.LacksLong, "long_history": record.LacksLong, "short_today": record.LacksShort, "short_history": record.LacksShort,
}

// ifStated returns the expression for a stored column that another engine may have left out, or else "".
func (c *cut) ifStated(t *tables.Table, name string) string {
	switch {
	case !c.facts.foreign:
	case t == tables.OrderEvents:
		return c.ifStatedOfOrder(name)
	case t == tables.Trades, t == tables.Busts:
		return c.ifStatedOfTrade(t, name)
	case t == tables.AssetEntries, t == tables.CashMovements:
		return c.ifStatedOfMoney(t, name)
	case t == tables.TradingStates && name == "next_phase":
		return "if(delisted, next_phase, NULL)"
	case !c.facts.asSent:
	case t == tables.TradingStates && name == "phase":
		return c.unlessMarked(record.LacksPhase, name)
	case t == tables.AccountUpdates && lacking[name] != 0:
		return c.unlessMarked(lacking[name], name)
	case t == tables.TermsTable && name == "tick_size":
		return "nullif(tick_size, 0)"
	}
	return ""
}

// statedWord returns the value of an enumeration, or null. An exporter of v0.8 writes a missing one as a digit.
func statedWord(name string) string {
	return fmt.Sprintf("if(%s IN ('none', '0'), NULL, %[1]s)", name)
}

func (c *cut) ifStatedOfTrade(t *tables.Table, name string) string {
	switch name {
	case "taker_side": // see record.TradeExecuted.HasNoTaker
		return fmt.Sprintf("CASE WHEN taker_side <> 'none' THEN taker_side WHEN %s THEN NULL WHEN %s THEN 'none' WHEN maker_account <> 0 AND taker_account <> 0 THEN 'none' END",
			c.hasMark(record.UnknownSide), c.hasMark(record.NoTaker))
	case "maker_position_effect", "taker_position_effect":
		return statedWord(name)
	case "maker_fee", "taker_fee":
		return fmt.Sprintf("if(%s, %s, nullif(%[2]s, 0))", c.hasMark(feeMarks[strings.TrimSuffix(name, "_fee")].zero), name)
	}
	switch {
	case !c.facts.asSent:
	case name == "price_ticks":
		return c.byForm(t, name, "NULL")
	case name == "volume": // every trade has some quantity
		return "nullif(volume, 0)"
	}
	return ""
}

func (c *cut) ifStatedOfMoney(t *tables.Table, name string) string {
	switch {
	case name == "asset", name == "currency":
		return c.namedAsset(name)
	case name == "balance", name == "amount" && t == tables.CashMovements: // of an opening or a sequence mark
		return "nullif(" + name + ", 0)"
	case name == "amount":
		return fmt.Sprintf("if(amount_decimals = %d, NULL, amount)", record.UnstatedDecimals)
	case name == "locked":
		return fmt.Sprintf("if(event <> 'balance' OR locked_decimals = %d, NULL, locked)", record.UnstatedDecimals)
	}
	return ""
}

// A record in ticks has 0 for a price that was left out. The column statesZero is true if the engine has stated that 0.
const (
	statesZero = "states_zero"
	lacksTicks = "price_ticks = 0 AND (event = 'cancel' OR kind = 'market') AND " + statesZero + " IS NOT TRUE"
)

// unlessLeftOut returns a column with an amend's old price, or null for a 0 that was not stated.
func unlessLeftOut(oldPrice string) string {
	return fmt.Sprintf("if(event = 'amend' AND %s, coalesce(%s, 0), nullif(%[2]s, 0))", statesZero, oldPrice)
}

func (c *cut) ifStatedOfOrder(name string) string {
	t := tables.OrderEvents
	switch name {
	case "price":
		return c.byForm(t, "if("+lacksTicks+", NULL, price)", "if(lacks_price, NULL, price)")
	case "price_ticks":
		return c.byForm(t, "if("+lacksTicks+", NULL, price_ticks)", "NULL")
	case "old_price_ticks":
		return c.byForm(t, unlessLeftOut(name), name)
	case "old_volume":
		return c.byForm(t, "nullif("+name+", 0)", name)
	case "position_effect", "kind", "time_in_force", "reason":
		return statedWord(name)
	case "frozen_margin", "frozen_fee": // only the exchange states them
		return "nullif(" + name + ", 0)"
	}
	if !c.facts.asSent {
		return ""
	}
	switch name {
	case "volume":
		const isWholeZero = "stated_quantity = 0 AND (stated_lot IS NOT NULL OR stated_in = 'lots')"
		return "if(volume <> 0 OR " + isWholeZero + ", volume, NULL)"
	case "side":
		return "nullif(" + name + ", 'none')"
	case "trigger_price", "trigger_price_ticks", "cancel_own": // no release has stored another engine's zeros there as null
		return `"` + name + `"`
	}
	return ""
}

// shownAccountEvents returns the select list of a table whose records lie in the account stream, and may name an instrument.
func (c *cut) shownAccountEvents(t *tables.Table, key string) string {
	var columns []string
	for _, name := range columnsOf[t] {
		switch {
		case name == "instrument":
			columns = append(columns, "for_instrument AS instrument")
		case !slices.Contains([]string{"for_instrument", "stated_in", "stated_lot"}, name):
			columns = append(columns, withName(c.shownAs(t, name, false), name))
		}
	}
	return strings.Join(columns, ", ") + ", internal_settled_day(time, " + quote(key) + ") AS trading_day"
}

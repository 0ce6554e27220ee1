package query

// The files keep one format for all releases. This file turns their columns into those that SQL shows.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// columnsOf holds the names of the columns that the files of all releases have.
var columnsOf = func() map[*tables.Table][]string {
	names := make(map[*tables.Table][]string)
	for _, t := range tables.All {
		for _, f := range t.Schema(0).Fields() {
			if !slices.Contains(asSentColumns[t], f.Name) && f.Name != statesZero {
				names[t] = append(names[t], f.Name)
			}
		}
	}
	return names
}()

// asSentColumns holds the columns that are null without records of feature.AsSent, apart from the derived fields. SQL reads
// them only in a history that has such records.
var asSentColumns = map[*tables.Table][]string{
	tables.Trades:         {"stated_quantity", "stated_lot", "marks"},
	tables.Busts:          {"stated_quantity", "stated_lot", "marks"},
	tables.OrderEvents:    {"stated_in", "lacks_price", "stated_quantity", "stated_display", "stated_old_price", "stated_old_quantity", "stated_lot"},
	tables.PackedTexts:    {"tagged"},
	tables.TermsTable:     {"fields"},
	tables.AccountUpdates: {"marks"},
	tables.TradingStates:  {"data", "fields", "marks"},
	tables.CashMovements:  {"account_text", "data", "fields"},
}

// underived returns the columns that are read of a table's files, whether or not they are finished.
func (c *cut) underived(t *tables.Table) []string {
	columns := columnsOf[t]
	readsTagged := t == tables.PackedTexts && c.mayHaveTagged()
	if c.facts.asSent || readsTagged {
		columns = slices.Concat(columns, asSentColumns[t])
	}
	if c.facts.forms.HasOneForm && t.Has(tables.LastSeqColumn) {
		columns = append(slices.Clip(columns), tables.LastSeqColumn)
	}
	if c.facts.foreign && t == tables.OrderEvents {
		columns = append(slices.Clip(columns), statesZero)
	}
	return columns
}

// mayHaveTagged reports whether a row of packed_texts may be a record.TaggedTexts.
func (c *cut) mayHaveTagged() bool { return c.facts.asSent || c.facts.forms.HasOneForm }

// derivedColumns holds the names of the further columns that SQL shows of another engine's finished files.
var derivedColumns = func() map[*tables.Table][]string {
	names := make(map[*tables.Table][]string)
	for _, t := range tables.All {
		if derived := t.Derived(); derived != nil && t != tables.TermsTable {
			names[t] = slices.DeleteFunc(slices.Clone(derived), func(name string) bool { return name == tables.FinishedColumn })
		}
	}
	return names
}()

// derived returns the derived columns that are read of a table's files.
func (c *cut) derived(t *tables.Table) []string {
	switch {
	case !c.facts.foreign:
		return nil
	case c.facts.asSent:
		return derivedColumns[t]
	}
	return slices.DeleteFunc(slices.Clone(derivedColumns[t]), func(name string) bool { return name == "fields" })
}

// idColumns are shown as unsigned only if some id needs it, because DuckDB cannot skip rows by a converted column.
var idColumns = map[string]record.IDKind{
	"order_id": record.OrderID, "maker_order_id": record.OrderID, "taker_order_id": record.OrderID, "trade_id": record.TradeID,
	"account": record.AccountID, "maker_account": record.AccountID, "taker_account": record.AccountID, "counterparty": record.AccountID,
}

// laterWords holds, by column, the values that exporters of earlier releases write as numbers.
var (
	laterOffsets = []fmt.Stringer{record.Reduce, record.ClosePosition}
	laterWords   = map[string][]fmt.Stringer{
		"position_effect": laterOffsets, "maker_position_effect": laterOffsets, "taker_position_effect": laterOffsets,
		"reason": {record.CancelReduceOnly, record.CancelCountdown, record.CancelByOperator},
	}
)

// valued holds, by column, the rows in which it has a value. Earlier releases store zero and false there as null.
var valued = map[string]string{
	"old_price_ticks": "event = 'amend'", "old_volume": "event = 'amend'", "kept_priority": "event = 'amend'",
	"trigger_price": "trigger IS NOT NULL", "trigger_price_ticks": "trigger IS NOT NULL", "cancel_own": "trigger IS NOT NULL",
	"currency_decimals": "event IN ('open', 'sequence')", "pooled_limit": "true", "cost_by_lot": "true",
	"base_decimals": "base IS NOT NULL", "quote_decimals": "quote IS NOT NULL",
}

// isForced is record.OrderInsert.Forced.
var isForced = fmt.Sprintf("coalesce(display = %d AND volume < display, false)", record.DisplayMax)

// shownColumns returns the select list of a table. key is that of the window.
func (c *cut) shownColumns(t *tables.Table, key string) string {
	if t == tables.OtherEvents || t == tables.RejectedRequests {
		return c.shownAccountEvents(t, key)
	}
	var stored []string
	prices := t.Prices()
	for _, name := range columnsOf[t] {
		stored = append(stored, withName(c.shownAs(t, name, slices.Contains(prices, name)), name))
	}
	columns := strings.Join(stored, ", ")
	if t == tables.Trades || t == tables.Busts || t == tables.OrderEvents {
		columns += ", " + c.byQuote("NULL", "VARCHAR", func(a asset) string { return quote(a.name) }) + " AS fee_asset"
	}
	switch t {
	case tables.Trades, tables.OrderEvents, tables.AccountUpdates, tables.CashMovements, tables.Busts, tables.Adjustments:
		columns += ", internal_settled_day(time, " + quote(key) + ") AS trading_day"
	}
	if t == tables.OrderEvents {
		columns += ", " + isForced + " AS forced"
	}
	if c.facts.foreign {
		columns = strings.Join(append([]string{columns}, c.foreignColumns(t, key)...), ", ")
	}
	return columns
}

func withName(expression, name string) string {
	if expression == name {
		return `"` + name + `"`
	}
	return expression + ` AS "` + name + `"`
}

func (c *cut) shownAs(t *tables.Table, name string, price bool) string {
	words := laterWords[name]
	if stated := c.ifStated(t, name); stated != "" {
		name = stated
	} else if rows, optional := valued[name]; optional {
		name = fmt.Sprintf("coalesce(%s, if(%s, cast_to_type(0, %[1]s), NULL))", name, rows)
	}
	switch kind, id := idColumns[name]; {
	case price:
		decimals := c.facts.priceDecimals()
		if t == tables.Settlements && c.facts.foreign {
			decimals = tables.PriceDecimals
		} else if t == tables.Settlements { // final settlement prices have more decimals
			decimals = min(decimals+order.FinalDecimalsMore, tables.PriceDecimals)
		}
		return withDecimals(name, decimals)
	case name == "client_order_id", name == "reference", id && c.facts.large[kind]:
		return unsigned(name)
	case name == "maker_fee", name == "taker_fee", name == "frozen_fee", name == "frozen_margin":
		return c.inQuote(name, c.money[t])
	case name == "display":
		return "if(" + isForced + ", NULL, display)"
	case c.facts.numbered && words != nil:
		var cases strings.Builder
		for _, word := range words {
			fmt.Fprintf(&cases, " WHEN '%d' THEN '%[1]s'", word)
		}
		return fmt.Sprintf("CASE %s%s ELSE %[1]s END", name, &cases)
	}
	return name
}

// unsigned returns a column's bits as an unsigned integer, which Iceberg lacks.
func unsigned(name string) string {
	return fmt.Sprintf("CAST(%[1]s & 9223372036854775807 AS UBIGINT) | if(%[1]s < 0, 9223372036854775808::UBIGINT, 0::UBIGINT)", name)
}

// inQuote rescales a column that holds minor units of a pair's quote asset, but is stored with the currency's decimals.
func (c *cut) inQuote(name string, stored int) string {
	if len(c.facts.quotes) == 0 && c.facts.quotesErr == nil {
		return name
	}
	most := stored
	for _, a := range c.facts.quotes {
		most = max(most, a.decimals)
	}
	return c.byQuote(name, fmt.Sprintf("DECIMAL(38, %d)", most), func(a asset) string {
		factor := "1" + strings.Repeat("0", max(stored-a.decimals, 0))
		if a.decimals > stored {
			factor = "0." + strings.Repeat("0", a.decimals-stored-1) + "1"
		}
		return fmt.Sprintf("CAST(%s AS DECIMAL(38, %d)) * %s", name, stored, factor)
	})
}

// byQuote returns an expression whose value depends on the quote asset of the row's instrument.
func (c *cut) byQuote(without, sqlType string, with func(asset) string) string {
	cast := func(s string) string { return "CAST(" + s + " AS " + sqlType + ")" }
	if err := c.facts.quotesErr; err != nil {
		return cast("error(" + quote(err.Error()) + ")")
	}
	if len(c.facts.quotes) == 0 {
		return cast(without)
	}
	symbol := "instrument"
	instruments := make(map[string][]string) // by their expression
	for name, a := range c.facts.quotes {
		if s, _ := record.MakeSymbol(name); s.Derived() {
			symbol = "internal_symbol(instrument)"
		}
		instruments[with(a)] = append(instruments[with(a)], name)
	}
	var cases strings.Builder
	for _, then := range slices.Sorted(maps.Keys(instruments)) {
		fmt.Fprintf(&cases, " WHEN list_contains(%s, %s) THEN %s", list(slices.Sorted(slices.Values(instruments[then]))), symbol, cast(then))
	}
	return "CASE" + cases.String() + " ELSE " + cast(without) + " END"
}

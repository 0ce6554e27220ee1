package query

// The scripts call these methods of a shape for the expressions that differ between histories. As macros they would cost
// every small query the time to expand them.

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// Sides returns the sides of a position.
func (shape) Sides() []string { return []string{"long", "short"} }

// Roles returns the sides of a trade, as the names of columns begin.
func (shape) Roles() []string { return []string{"maker", "taker"} }

func (shape) OtherRole(role string) string {
	return map[string]string{"maker": "taker", "taker": "maker"}[role]
}

// LentColumns are what an imported side may lend to an engine's copy, without the role.
func (shape) LentColumns() []string {
	return []string{"number", "text", "order_id", "order_text", "fee", "fee_asset"}
}

// WithoutBorrowing is for the views that need nothing of a trade's sides.
func (s shape) WithoutBorrowing() shape {
	s.Borrows = false
	return s
}

// WithLent is for a part of a query that has internal_lent() as its WITH query lent.
func (s shape) WithLent() shape {
	s.HasLent = true
	return s
}

// NamedCurrency returns the currency as a text, which is null unless somebody has named one.
func (s shape) NamedCurrency() string {
	if s.Currency == quote("") || s.Currency == quote(record.NoCurrency) {
		return "NULL::VARCHAR"
	}
	return s.Currency
}

// Quantity returns the quantity of a stored trade.
func (s shape) Quantity() string {
	if s.Foreign {
		return "quantity"
	}
	return s.OwnQuantity("volume", "instrument")
}

// OwnQuantity returns the quantity in some lots of our exchange.
func (s shape) OwnQuantity(lots, instrument string) string {
	whole := fmt.Sprintf("CAST(%s AS DECIMAL(38, 0))", lots)
	if !s.Pairs {
		return whole
	}
	return withDecimals(fmt.Sprintf("%s * internal_pair_lot(%s, %s())", whole, instrument, keyMacro), s.QuantityDecimals)
}

// InLots returns the lots of a row that has an instrument. The column lots is null unless they are whole.
func (s shape) InLots(lots, quantity string) string {
	if !s.PartialLots {
		return lots
	}
	lot, unit := lotMacro+"(instrument)", "1"
	if s.HasVolumes {
		lot = "coalesce(" + lot + ", 1)"
	}
	if s.LotDecimals > 0 {
		unit = "0." + strings.Repeat("0", s.LotDecimals-1) + "1"
	}
	return fmt.Sprintf("coalesce(CAST(%s AS DECIMAL(38, %d)), try(internal_quotient(%s, %s, %[2]d) * %[5]s))", lots, s.LotDecimals, quantity, lot, unit)
}

// Fee returns the exact fee of a stored trade's maker or taker.
func (s shape) Fee(role string) string {
	if s.Assets {
		return role + "_fee_amount"
	}
	return role + "_fee"
}

// FeeAsset returns the asset of Fee.
func (s shape) FeeAsset(role string) string {
	if s.Foreign {
		return role + "_fee_asset"
	}
	return "coalesce(fee_asset, " + s.NamedCurrency() + ")"
}

package query

// The files have room for 12 decimals in a price, and SQL shows only those that instruments use. DuckDB's cast divides
// bit by bit, which costs more than all else in a sum over prices.

import (
	"fmt"
	"math"
	"math/bits"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// withDecimals returns the expression that casts a stored price to fewer decimals.
func withDecimals(price string, decimals int) string {
	if decimals >= tables.PriceDecimals {
		return price
	}
	return fmt.Sprintf("%s(%s)", priceFunction(decimals), price)
}

func priceFunction(decimals int) string { return fmt.Sprint("internal_price_", decimals) }

func priceType(decimals int) *Type {
	return &Type{ID: bindings.TypeDecimal, Width: digitsMax, Scale: uint8(decimals)}
}

// priceFunctions returns the functions that withDecimals calls.
func priceFunctions() (all []scalar) {
	for decimals := range tables.PriceDecimals {
		divisor := uint64(math.Pow10(tables.PriceDecimals - decimals))
		run := func(arguments []Vector, rows int, out bindings.Vector) error {
			dividePrices(&arguments[0], rows, divisor, writable(out))
			return nil
		}
		all = append(all, scalar{priceFunction(decimals), []*Type{priceType(tables.PriceDecimals)}, priceType(decimals), run})
	}
	return all
}

func dividePrices(prices *Vector, rows int, divisor uint64, results *Vector) {
	stored, shown := Slice[Int128](prices, rows), Slice[Int128](results, rows)
	for row := range rows {
		if prices.Null(row) {
			results.setNull(row)
			continue
		}
		shown[row] = stored[row].divided(divisor)
	}
}

func (i Int128) negated() Int128 {
	low, borrow := bits.Sub64(0, i.Low, 0)
	return Int128{Low: low, High: -i.High - int64(borrow)}
}

// divided rounds half away from zero, as a cast does.
func (i Int128) divided(by uint64) Int128 {
	if i.High < 0 {
		return i.negated().dividedPositive(by).negated()
	}
	return i.dividedPositive(by)
}

func (i Int128) dividedPositive(by uint64) (quotient Int128) {
	low, carry := bits.Add64(i.Low, by/2, 0)
	high := uint64(i.High) + carry
	if high >= by {
		quotient.High, high = int64(high/by), high%by
	}
	quotient.Low, _ = bits.Div64(high, low, by)
	return quotient
}

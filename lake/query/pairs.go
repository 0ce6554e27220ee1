package query

// A quantity of our exchange counts the base asset of a pair, and otherwise lots.

import (
	"cmp"
	"math"
	"math/bits"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// pair is an instrument of our exchange that exchanges assets.
type pair struct {
	base, quote string // quote is empty for the currency
	lot         Int128 // of base, with tables.PriceDecimals
}

func pairOf(b *record.TradingState) pair {
	high, low := bits.Mul64(uint64(b.BaseLot), uint64(math.Pow10(tables.PriceDecimals-int(b.BaseDecimals))))
	return pair{base: b.Base.String(), quote: b.Quote.String(), lot: Int128{Low: low, High: int64(high)}}
}

// pairNamed returns the pair with an instrument's name. For another instrument it has no assets, and a lot of 1.
func (k *facts) pairNamed(name string) pair {
	symbol, _ := record.PublishedSymbol(name)
	p, isPair := k.pairs[symbol]
	if !isPair {
		return pair{lot: Int128{Low: uint64(math.Pow10(tables.PriceDecimals))}}
	}
	p.quote = cmp.Or(p.quote, k.currency)
	return p
}

// pairLots is the SQL function (instrument, key of a window) that returns the quantity in one lot.
func (e *Engine) pairLots(arguments []Vector, rows int, out bindings.Vector) error {
	names, lots := &arguments[0], Slice[Int128](writable(out), rows)
	r, err := e.readingIn(&arguments[1], rows)
	if err != nil {
		return err
	}
	if err := r.cut.facts.quotesErr; err != nil {
		return err
	}
	name, p := "", r.cut.facts.pairNamed("")
	for row := range rows {
		if !names.Null(row) && name != string(names.Bytes(row)) {
			name = string(names.Bytes(row))
			p = r.cut.facts.pairNamed(name)
		}
		lots[row] = p.lot
	}
	return nil
}

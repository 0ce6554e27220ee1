package databento

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
)

// ErrFormat means that a file is not in this format. The message contains the line and the column.
var ErrFormat = errors.New("not a Databento file")

const (
	eventTimeColumn = iota
	actionColumn
	sideColumn
	priceColumn
	sizeColumn
	orderColumn
	timeColumn
	sequenceColumn
	symbolColumn
	instrumentColumn
	publisherColumn
	levelColumn
)

var ordersFormat = table.Format{Err: ErrFormat, Optional: 6, Columns: []string{
	"ts_event", "action", "side", "price", "size", "order_id",
	"ts_recv|ts_event", "sequence", "symbol", "instrument_id", "publisher_id", "bid_px_00",
}}

const (
	// nanoDecimals is the decimals of a price that is written without a point.
	nanoDecimals = 9
	// nanoDigits is the fewest digits of such a price, which make 0.01. No price in units of a currency has as many.
	nanoDigits = 8
)

var actions = []string{"A", "C", "M", "F", "T", "R", "N"}

type row struct {
	time   int64
	at     place
	action string
	side   record.Side // 0 for none
	order  uint64
	price  int64 // ticks
	size   int64
}

// aboutOrder reports whether rows with an action have an order id, a price and a size.
func aboutOrder(action string) bool { return strings.Contains("ACMF", action) }

func (s *Source) parse() (r row) {
	t := s.table
	r.time, r.action = s.clock.Read(t, timeColumn), actions[t.Word(actionColumn, actions...)]
	r.side = [...]record.Side{0, record.Buy, record.Sell}[t.Word(sideColumn, "N", "B", "A")]
	if s.book != nil {
		r.at = placeOf(t, eventTimeColumn, sequenceColumn)
	}
	if aboutOrder(r.action) {
		r.order, r.size = t.ID(orderColumn), t.Fixed(sizeColumn, 0)
		r.price = ticks(t, priceColumn, s.opts.PriceDecimals, s.opts.Nano)
	}
	return r
}

func ticks(t *table.Reader, column, decimals int, nano bool) int64 {
	if nano {
		decimals -= nanoDecimals
	}
	return t.Fixed(column, decimals)
}

// Contents is what Measure finds in a file.
type Contents struct {
	Symbol        string // "" if the file has none
	PriceDecimals int    // the fewest with which the prices of all orders are exact
	Nano          bool   // prices are whole numbers of 10^-9
}

// Measure reads a file of orders, and checks that it holds one book.
func Measure(r io.Reader) (c Contents, err error) {
	t, err := table.Open(r, ordersFormat)
	if err != nil {
		return c, err
	}
	if t.Has(levelColumn) {
		return c, errors.New("it holds price levels: replay the file of the schema mbo, and name this one with --book")
	}
	var first []string
	var digits, nano int
	for t.Next() {
		action := actions[t.Word(actionColumn, actions...)]
		book := []string{t.Text(symbolColumn), t.Text(instrumentColumn), t.Text(publisherColumn)}
		if book[0] != "" {
			book[1] = "" // a symbol may get another id each day
		}
		if first == nil {
			first, c.Symbol = slices.Clone(book), book[0]
		}
		for i := range book {
			if book[i] != first[i] {
				t.Fail(symbolColumn+i, "%.40q follows %.40q: a file holds one book, so split it by this column", book[i], first[i])
			}
		}
		if aboutOrder(action) {
			price := t.Amount(priceColumn)
			c.PriceDecimals, digits = max(c.PriceDecimals, price.Decimals()), max(digits, price.Magnitude())
			nano = max(nano, price.Shifted(-nanoDecimals).Decimals())
		}
	}
	if c.Nano = c.PriceDecimals == 0 && digits >= nanoDigits; c.Nano {
		c.PriceDecimals = nano
	}
	return c, t.Err()
}

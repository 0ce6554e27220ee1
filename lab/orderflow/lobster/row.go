package lobster

import (
	"errors"
	"fmt"
	"io"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

// ErrFormat means that a file is not in this format. The message contains the line and
// the field.
var ErrFormat = errors.New("not a LOBSTER file")

// The message types.
const (
	submission      = 1
	partialCancel   = 2
	deletion        = 3
	execution       = 4
	hiddenExecution = 5
	crossTrade      = 6
	tradingHalt     = 7
)

const (
	timeDecimals = 9
	dayMax       = 48 * 3600 * 1e9 // ns after midnight
	sizeMax      = 1 << 40         // lots in one row
	priceUnits   = 10_000          // in a unit of the currency
)

const (
	timeColumn = iota
	typeColumn
	orderColumn
	sizeColumn
	priceColumn
	directionColumn
)

var messageFormat = table.Format{Err: ErrFormat, Bare: true, OneBook: true, Columns: []string{
	"time|time (sec)|timestamp|seconds", "type|event type|event|message type", "order id|id|order", "size|volume|quantity|shares", "price",
	"direction|trade direction|side",
}}

var (
	buy, _  = table.Parse("1")
	sell, _ = table.Parse("-1")
)

type row struct {
	time  int64 // ns after midnight
	kind  int64
	order uint64
	size  int64 // lots
	price int64 // ticks
	side  record.Side
}

func (s *Source) parse() (r row, err error) {
	t := s.table
	if !s.started && t.Number(timeColumn).Decimals() == 0 && t.Number(typeColumn).Magnitude() > 1 {
		t.SkipFirstCell() // a row number, and then the time
	}
	var ok bool
	if r.time, ok = t.Number(timeColumn).Round(timeDecimals); !ok || r.time > dayMax {
		t.Fail(timeColumn, "%.40s is not a number of seconds after midnight", t.Text(timeColumn))
	} else if r.time < s.last {
		t.Fail(timeColumn, "%.40s does not follow the row before", t.Text(timeColumn))
	}
	s.last = r.time
	if r.kind = t.Fixed(typeColumn, 0); r.kind < submission || r.kind > tradingHalt {
		t.Fail(typeColumn, "%d is none of 1 to 7", r.kind)
	}
	if r.kind >= hiddenExecution {
		return r, t.Err() // halts have no order, price or size to check
	}
	r.order, r.size, r.price = uint64(t.Fixed(orderColumn, 0)), size(t, sizeColumn), s.ticks(t, priceColumn)
	switch t.Number(directionColumn) {
	case buy:
		r.side = record.Buy
	case sell:
		r.side = record.Sell
	default:
		t.Fail(directionColumn, "%.40q is neither 1 nor -1", t.Text(directionColumn))
	}
	return r, t.Err()
}

func size(t *table.Reader, column int) int64 {
	n := t.Fixed(column, 0)
	if n == 0 || n > sizeMax {
		t.Fail(column, "the size %d is not 1 to %d", n, int64(sizeMax))
	}
	return n
}

func (s *Source) ticks(t *table.Reader, column int) int64 {
	if t.Amount(column).Decimals() > 0 {
		t.Fail(column, "%.40s has decimals, but prices count 1/10,000 of the currency: multiply them by 10,000", t.Text(column))
	}
	price := t.Fixed(column, 0)
	if price%s.opts.TickUnits != 0 {
		t.Fail(column, "%d is not a multiple of the tick, %d", price, s.opts.TickUnits)
	}
	for price%s.coarsest != 0 {
		s.coarsest /= 10
	}
	return price / s.opts.TickUnits
}

// PriceDecimals reads a message file, and a book file unless that is nil. It returns the fewest decimals with which the
// prices of all orders are exact, at most 4.
func PriceDecimals(messages, book io.Reader) (decimals int, err error) {
	s, err := NewSource(messages, Options{TickUnits: 1, Book: book})
	var e orderflow.Event
	var highest int64
	for more := true; more && err == nil; {
		more, err = s.Next(&e)
		highest = max(highest, e.Price)
	}
	if err != nil {
		return 0, err
	}
	// LOBSTER writes no header, so whoever added one may have converted the prices too.
	if s.table.Headed() && highest > 0 && highest < priceUnits/10 {
		return 0, fmt.Errorf("%w: prices count 1/10,000 of the currency, so the highest, %d, is below 0.10: multiply them by 10,000, or take out the header if they are right", ErrFormat, highest)
	}
	for tick := s.coarsest; tick < priceUnits; tick *= 10 {
		decimals++
	}
	return decimals, nil
}

func (s *Source) fieldError(column int, err error) error {
	s.table.Fail(column, "%w", err)
	return s.table.Err()
}

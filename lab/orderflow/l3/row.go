package l3

import (
	"io"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
)

const (
	idColumn = iota
	timeColumn
	priceColumn
	volumeColumn
	actionColumn
	sideColumn
	exchangeTimeColumn
)

// The names of the columns that orders and trades share.
const (
	timeNames   = "timestamp|local timestamp|time|datetime"
	volumeNames = "volume|amount|size|quantity|qty"
)

var ordersFormat = table.Format{Err: ErrFormat, OneBook: true, Optional: 1, Columns: []string{
	"order id|id", timeNames, "price", volumeNames, "action", "direction|side", "exchange.timestamp|exchange time",
}}

type action uint8

const (
	created action = iota
	changed
	removed
)

// marketBid is the price that a capture shows for a market order to buy. For one to sell it shows 0.
var marketBid, _ = table.Parse("999999999")

type row struct {
	id       uint64
	received int64 // Unix ns
	matched  int64 // the exchange's time; 0 if the file lacks it
	price    int64 // ticks; 0 if market
	volume   int64 // open lots
	action   action
	side     record.Side
	market   bool
}

// read returns the next row. It returns false at the end, and after an error.
func (s *Source) read() (r row, ok bool) {
	t := s.table
	if !t.Next() {
		return r, false
	}
	r.id, r.received = t.ID(idColumn), s.clock.Read(t, timeColumn)
	if t.Has(exchangeTimeColumn) {
		r.matched = t.Time(exchangeTimeColumn)
	}
	r.volume = t.Fixed(volumeColumn, s.opts.VolumeDecimals)
	r.action = action(t.Word(actionColumn, "created", "changed", "deleted"))
	r.side = [...]record.Side{record.Buy, record.Sell}[t.Word(sideColumn, "bid", "ask", "buy", "sell")%2]
	if r.market = r.side == record.Buy && t.Amount(priceColumn) == marketBid; !r.market {
		r.price = t.Fixed(priceColumn, s.opts.PriceDecimals)
		r.market = r.side == record.Sell && r.price == 0
	}
	return r, t.Err() == nil
}

// Measure reads a capture, and returns the fewest decimals with which all its prices and volumes are exact.
func Measure(r io.Reader) (o Options, err error) {
	t, err := table.Open(r, ordersFormat)
	if err != nil {
		return o, err
	}
	for t.Next() {
		t.ID(idColumn) // a row of totals or units is best named by its first cell
		o.PriceDecimals = max(o.PriceDecimals, t.Amount(priceColumn).Decimals())
		o.VolumeDecimals = max(o.VolumeDecimals, t.Amount(volumeColumn).Decimals())
	}
	return o, t.Err()
}

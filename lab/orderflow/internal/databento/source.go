// Package databento reads Databento's market-by-order (MBO) CSV. The action of a row decides what it becomes:
//
//	A add      Submit, a limit order
//	C cancel   Reduce by size, or Cancel
//	M modify   Amend; Submit if the order is not in the book
//	F fill     Submit, an IOC order of the other side; the fill is an expected trade
//	R clear    Cancel for every order
//	T, N       skipped and counted
//
// The file does not contain incoming orders. A trade is a T, an F for each resting order, and then a C or M that takes
// the filled lots off the book. The exchange takes them off by matching, so that C or M becomes no event. A T without an F
// is a trade with a hidden order.
package databento

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

// ordersMax bounds the number of open orders.
const ordersMax = 1 << 26

// Options say how to read a file.
type Options struct {
	PriceDecimals int  // define the tick
	Nano          bool // see Contents
	// Trade, if not nil, is called with every expected trade.
	Trade func(orderflow.Trade)
	// Book, if not nil, is a market-by-price file of the same time. Next calls Depth with each of its books when it has
	// returned exactly the events that lead to that book.
	Book  io.Reader
	Depth func(*Depth)
}

// Stats counts rows.
type Stats struct {
	Skipped       int
	UnknownOrders int // rows about an order that is not in the book
	Late          int // see table.Clock
}

// Source reads a file row by row. It implements orderflow.Source.
type Source struct {
	table *table.Reader
	book  *bookFile
	opts  Options
	stats Stats
	clock table.Clock

	orders    map[uint64]resting
	fills     uint64
	aggressor record.Side // of the last T, until the book changes
	at        place       // of the last row
	queue     []orderflow.Event
}

type resting struct {
	side   record.Side
	price  int64
	open   int64
	filled int64 // lots that an F has taken, and whose C or M is still to come
}

// NewSource reads a file of orders, gzipped or plain, and checks its header.
func NewSource(r io.Reader, opts Options) (s *Source, err error) {
	s = &Source{opts: opts, orders: map[uint64]resting{}}
	if s.table, err = table.Open(r, ordersFormat); err != nil {
		return nil, err
	}
	if opts.Book == nil {
		return s, nil
	}
	if !s.table.Has(sequenceColumn) {
		return nil, errors.New(`books cannot be compared without the column "sequence"`)
	}
	if s.book, err = openBook(opts); err != nil {
		return nil, fmt.Errorf("its book file: %w", err)
	}
	return s, nil
}

// Stats returns the counts so far.
func (s *Source) Stats() Stats {
	s.stats.Late = s.clock.Late
	return s.stats
}

// Next implements orderflow.Source.
func (s *Source) Next(e *orderflow.Event) (bool, error) {
	for len(s.queue) == 0 {
		var r row
		more := s.table.Next()
		if more {
			r = s.parse()
		}
		if err := s.table.Err(); err != nil {
			return false, err
		}
		if s.book != nil && r.at != s.at {
			if err := s.book.show(s.at); err != nil {
				return false, fmt.Errorf("its book file: %w", err)
			}
		}
		if s.at = r.at; !more {
			return false, nil
		}
		s.apply(r)
	}
	*e, s.queue = s.queue[0], s.queue[1:]
	return true, nil
}

func (s *Source) apply(r row) {
	if r.action != "F" {
		s.aggressor = 0
	}
	switch r.action {
	case "A":
		s.add(r)
	case "C":
		s.cancel(r)
	case "M":
		s.modify(r)
	case "F":
		s.fill(r)
	case "R":
		for _, r.order = range slices.Sorted(maps.Keys(s.orders)) {
			s.remove(r)
		}
	case "T":
		s.aggressor = r.side
		s.stats.Skipped++
	default:
		s.stats.Skipped++
	}
}

func (s *Source) submit(r row, force record.TimeInForce) {
	s.queue = append(s.queue, orderflow.Event{
		Time: r.time, Kind: orderflow.Submit, Order: r.order, Side: r.side, Price: r.price, Volume: r.size,
		Offset: record.Open, OrderKind: record.Limit, TimeInForce: force,
	})
}

func (s *Source) add(r row) {
	switch {
	case r.side == 0 || r.size == 0:
		s.stats.Skipped++
	case s.orders[r.order].open > 0:
		s.table.Fail(orderColumn, "order %d is added while it is open", r.order)
	case len(s.orders) == ordersMax:
		s.table.FailRow("more than %d open orders; split the file", ordersMax)
	default:
		s.orders[r.order] = resting{side: r.side, price: r.price, open: r.size}
		s.submit(r, record.GFD)
	}
}

func (s *Source) remove(r row) {
	if s.orders[r.order].open > 0 {
		s.queue = append(s.queue, orderflow.Event{Time: r.time, Kind: orderflow.Cancel, Order: r.order})
	}
	delete(s.orders, r.order)
}

func (s *Source) cancel(r row) {
	o, known := s.orders[r.order]
	switch lots := max(r.size-o.filled, 0); {
	case !known:
		s.stats.UnknownOrders++
	case r.size >= o.open+o.filled:
		s.remove(r)
	default:
		o.open, o.filled = o.open-lots, max(o.filled-r.size, 0)
		if s.orders[r.order] = o; lots > 0 {
			s.queue = append(s.queue, orderflow.Event{Time: r.time, Kind: orderflow.Reduce, Order: r.order, Volume: lots})
		}
	}
}

func (s *Source) modify(r row) {
	o := s.orders[r.order]
	if o.open == 0 || r.size == 0 || o.side != r.side {
		s.remove(r)
		s.add(r)
		return
	}
	s.orders[r.order] = resting{side: r.side, price: r.price, open: r.size}
	if o.price != r.price || o.open != r.size {
		s.queue = append(s.queue, orderflow.Event{Time: r.time, Kind: orderflow.Amend, Order: r.order, Price: r.price, Volume: r.size})
	}
}

func (s *Source) fill(r row) {
	if r.side != 0 && r.side == s.aggressor { // the other side's F reports the same trade
		s.stats.Skipped++
		return
	}
	if s.fills++; s.opts.Trade != nil {
		s.opts.Trade(orderflow.Trade{Time: r.time, Price: r.price, Volume: r.size, ID: s.fills})
	}
	o := s.orders[r.order]
	lots := min(r.size, o.open) // an iceberg fills more than it shows
	if lots == 0 {
		s.stats.UnknownOrders++
		return
	}
	o.open, o.filled = o.open-lots, o.filled+lots
	s.orders[r.order] = o
	s.submit(row{time: r.time, side: o.side.Opposite(), price: o.price, size: lots}, record.IOC)
}

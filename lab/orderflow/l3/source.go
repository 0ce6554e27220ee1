package l3

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

// ErrFormat means that a file is not a capture in this format. The message contains the
// line and the column.
var ErrFormat = errors.New("not an L3 capture")

const (
	ordersMax = 1 << 26 // orders tracked in one capture
	// atOnce is the longest time between the receipt of two rows that the exchange sent together.
	atOnce = 100 * time.Millisecond
)

// Options say how to interpret a capture's numbers.
type Options struct {
	// PriceDecimals is the number of decimals of a price: 2 makes a tick 0.01.
	// At most 12.
	PriceDecimals int
	// Instrument is copied to the Instrument field of all events.
	Instrument int32
	// VolumeDecimals is the number of decimals of a volume: 8 makes "0.5" 50,000,000 lots.
	// With 0, volumes count lots.
	VolumeDecimals int
}

// Stats counts what a source has read.
type Stats struct {
	Rows          int // rows of the file, without the header
	Created       int
	Cancels       int
	Fills         int // rows for fills
	Reprices      int // Amend events
	UnknownOrders int // rows about an order that was not created before
	Reordered     int // orders whose deletion was received before their creation
	Repeated      int // rows about an order that was already deleted
	Unsized       int // skipped: market orders for an amount of money, whose volume is 0
	Late          int // rows that were earlier than a row above them, and got its time
}

// Source reads a capture row by row. It implements orderflow.Source.
type Source struct {
	table  *table.Reader
	opts   Options
	stats  Stats
	clock  table.Clock
	ahead  row // valid if peeked
	peeked bool

	orders map[uint64]state
	queue  [2]orderflow.Event // events that Next has not returned yet
	queued int
}

// state is the state of an order after the rows so far.
type state struct {
	price  int64
	volume int64
	phase  phase
}

type phase uint8

const (
	unknown phase = iota
	open
	deleted
	deletedUncreated // deleted before it was created, or older than the capture
)

// NewSource reads a capture from r, gzipped or plain, and checks its header. If r is not
// a capture, the error wraps ErrFormat.
func NewSource(r io.Reader, opts Options) (*Source, error) {
	t, err := table.Open(r, ordersFormat)
	if err != nil {
		return nil, err
	}
	return &Source{table: t, opts: opts, orders: map[uint64]state{}}, nil
}

// Stats returns the counts so far.
func (s *Source) Stats() Stats {
	s.stats.Late = s.clock.Late
	return s.stats
}

// Next implements orderflow.Source. Errors wrap ErrFormat.
func (s *Source) Next(e *orderflow.Event) (bool, error) {
	for s.queued == 0 {
		row, ok := s.peek()
		if s.peeked = false; !ok {
			return false, s.table.Err()
		}
		if err := s.apply(row); err != nil {
			return false, err
		}
	}
	*e = s.queue[0]
	s.queue[0] = s.queue[1]
	s.queued--
	return true, nil
}

// peek returns the first row that is not applied yet.
func (s *Source) peek() (row, bool) {
	if !s.peeked {
		s.ahead, s.peeked = s.read()
	}
	return s.ahead, s.peeked
}

// bounced reports whether the exchange deleted a new order at once and unfilled, as it does with a post-only order that
// crosses.
func (s *Source) bounced(r row) bool {
	next, ok := s.peek()
	return ok && next.id == r.id && next.action == removed && next.volume == r.volume &&
		next.matched == r.matched && time.Duration(next.received-r.received) <= atOnce
}

func (s *Source) push(e orderflow.Event) {
	s.queue[s.queued] = e
	s.queued++
}

// apply queues the events of one row, at most two.
func (s *Source) apply(row row) error {
	s.stats.Rows++
	st := s.orders[row.id]
	event := orderflow.Event{Time: row.received, Order: row.id, Instrument: s.opts.Instrument}
	switch {
	case row.action == created:
		return s.create(row, st, event)
	case st.phase == unknown || st.phase == deletedUncreated:
		s.stats.UnknownOrders++
		if row.action == removed {
			s.orders[row.id] = state{phase: deletedUncreated}
		}
		return s.bounded()
	case st.phase == deleted:
		s.stats.Repeated++
		return nil
	}
	s.change(row, st, event)
	return nil
}

func (s *Source) create(row row, st state, event orderflow.Event) error {
	switch {
	case st.phase == open || st.phase == deleted:
		s.table.Fail(idColumn, "order %d is created a second time: rows are repeated, or a spreadsheet has cut the ids to 15 digits", row.id)
		return s.table.Err()
	case row.volume == 0 && row.market:
		s.stats.Unsized++
		s.orders[row.id] = state{phase: deleted}
		return s.bounded()
	case row.volume == 0:
		s.table.Fail(volumeColumn, "an order is created with volume 0")
		return s.table.Err()
	}
	s.stats.Created++
	submit := event
	submit.Kind, submit.Side, submit.Price, submit.Volume = orderflow.Submit, row.side, row.price, row.volume
	submit.Offset, submit.OrderKind, submit.TimeInForce = record.Open, record.Limit, record.GFD
	if row.market {
		submit.OrderKind, submit.TimeInForce = record.Market, record.IOC
	} else if s.bounced(row) {
		submit.OrderKind = record.PostOnly
	}
	s.push(submit)
	next := state{price: row.price, volume: row.volume, phase: open}
	if st.phase == deletedUncreated {
		s.stats.Reordered++
		next.phase = deleted
		event.Kind = orderflow.Cancel
		s.push(event)
	}
	s.orders[row.id] = next
	return s.bounded()
}

// change queues the events of a row about an open order.
func (s *Source) change(row row, st state, event orderflow.Event) {
	if row.action == removed && row.volume > 0 {
		s.stats.Cancels++
		event.Kind = orderflow.Cancel
		s.push(event)
		s.orders[row.id] = state{phase: deleted}
		return
	}
	if st.price == 0 || row.market || row.volume < st.volume && (row.price < st.price) == (row.side == record.Buy) {
		row.price = st.price // the row shows the price of a fill within the order's limit
	}
	observe, amend := event, event
	observe.Kind, observe.Volume = orderflow.Observe, row.volume
	amend.Kind, amend.Price = orderflow.Amend, row.price
	switch {
	case row.price == st.price:
		s.stats.Fills++
		s.push(observe)
	case row.action == removed:
		s.stats.Fills++
		s.stats.Reprices++
		s.push(amend)
		s.push(observe)
	default:
		s.stats.Reprices++
		s.push(observe)
		s.push(amend)
	}
	st.price, st.volume = row.price, row.volume
	if row.action == removed {
		st.phase = deleted
	}
	s.orders[row.id] = st
}

func (s *Source) bounded() error {
	if len(s.orders) > ordersMax {
		return fmt.Errorf("line %d: more than %d orders in one capture; split the file", s.table.Line(), ordersMax)
	}
	return nil
}

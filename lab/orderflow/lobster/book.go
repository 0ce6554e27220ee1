package lobster

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record"
)

// levelsMax bounds the number of levels on one side of an opening book.
const levelsMax = 1000

// noPrice marks an empty level, positive for asks and negative for bids.
var noPrice, _ = table.Parse("9999999999")

// open queues the orders of the opening book. first is the first message.
func (s *Source) open(first row) error {
	if s.opts.Book == nil {
		return nil
	}
	levels, err := s.readBook(s.opts.Book)
	if err != nil {
		return fmt.Errorf("opening book: %w", err)
	}
	for _, l := range undo(levels, first) {
		s.stats.Opening++
		l.order = openingIDs | uint64(s.stats.Opening)
		l.time = first.time
		s.opening[place{l.side, l.price}] = &openingOrder{id: l.order, open: l.size}
		s.queue = append(s.queue, s.limitOrder(l))
	}
	return nil
}

// readBook reads the first row of a book file: ask price, ask size, bid price and bid
// size for each level, best first.
func (s *Source) readBook(r io.Reader) ([]row, error) {
	t, err := table.Open(r, table.Format{Err: ErrFormat, Bare: true})
	if err != nil {
		return nil, err
	}
	if !t.Next() {
		return nil, t.Err()
	}
	first := t.Width() % 4 // 1 after a row number
	if first > 1 || first == 1 && t.Number(0).Magnitude() > 1 || t.Width()/4 > levelsMax {
		t.FailRow("%d fields, not 4 for each of at most %d levels", t.Width(), levelsMax)
	}
	var levels []row
	for column := first; column < t.Width() && t.Err() == nil; column += 4 {
		levels = s.appendLevel(levels, record.Sell, t, column)
		levels = s.appendLevel(levels, record.Buy, t, column+2)
	}
	return levels, cmp.Or(t.Err(), uncrossed(levels))
}

// appendLevel appends the level whose price is in a column, unless it is empty.
func (s *Source) appendLevel(levels []row, side record.Side, t *table.Reader, column int) []row {
	price := t.Number(column)
	if price.Negative = false; price == noPrice {
		return levels
	}
	p := s.ticks(t, column)
	if slices.ContainsFunc(levels, func(l row) bool { return l.side == side && (l.price == p || l.price > p == (side == record.Sell)) }) {
		t.Fail(column, "levels are not in order of price")
	}
	return append(levels, row{side: side, price: p, size: size(t, column+1)})
}

func uncrossed(levels []row) error {
	ask := slices.IndexFunc(levels, func(l row) bool { return l.side == record.Sell })
	bid := slices.IndexFunc(levels, func(l row) bool { return l.side == record.Buy })
	if ask >= 0 && bid >= 0 && levels[ask].price <= levels[bid].price {
		return fmt.Errorf("line 1: %w: the best bid is not below the best ask", ErrFormat)
	}
	return nil
}

// undo returns the levels before the first message.
func undo(levels []row, first row) []row {
	change := int64(0)
	switch first.kind {
	case submission:
		change = -first.size
	case partialCancel, deletion, execution:
		change = first.size
	}
	at := slices.IndexFunc(levels, func(l row) bool { return l.side == first.side && l.price == first.price })
	switch {
	case change == 0:
	case at >= 0:
		levels[at].size += change
		if levels[at].size <= 0 {
			levels = slices.Delete(levels, at, at+1)
		}
	case change > 0:
		levels = append(levels, row{side: first.side, price: first.price, size: change})
	}
	return levels
}

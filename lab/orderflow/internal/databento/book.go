package databento

import (
	"cmp"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

// Level is one price of a book.
type Level struct {
	Price  int64 // ticks
	Volume int64
	Orders int
}

// Depth is the best levels of a recorded book.
type Depth struct {
	Line       int // in the book file
	Levels     int // that the file has room for, on each side
	Bids, Asks []Level
}

// place identifies a message of the venue, which may make several rows in both files. The zero place is before all.
type place struct {
	day      int64 // sequence numbers may begin again each day
	sequence uint64
}

func placeOf(t *table.Reader, timeColumn, sequenceColumn int) place {
	return place{1 + t.Time(timeColumn)/int64(24*time.Hour), t.ID(sequenceColumn)}
}

func (p place) after(q place) bool {
	return cmp.Or(cmp.Compare(p.day, q.day), cmp.Compare(p.sequence, q.sequence)) > 0
}

// The columns of a book file are the time, the sequence number, and then price, size and count of each bid and ask.
const (
	bookTimeColumn = iota
	bookSequenceColumn
	firstLevelColumn

	sideColumns = 3
	levelsMax   = 10
)

// bookFile reads a market-by-price file alongside the orders.
type bookFile struct {
	table *table.Reader
	opts  Options
	more  bool // the table is at a row that show has not used
}

func openBook(opts Options) (*bookFile, error) {
	f := table.Format{Err: ErrFormat, Columns: []string{"ts_event", "sequence"}, Optional: (levelsMax - 1) * 2 * sideColumns}
	for level := range levelsMax {
		for _, name := range []string{"bid_px", "bid_sz", "bid_ct", "ask_px", "ask_sz", "ask_ct"} {
			f.Columns = append(f.Columns, fmt.Sprintf("%s_%02d", name, level))
		}
	}
	t, err := table.Open(opts.Book, f)
	if err != nil {
		return nil, err
	}
	return &bookFile{t, opts, t.Next()}, nil
}

// show calls Options.Depth with the book after a message, if the file has it.
func (b *bookFile) show(at place) error {
	var last *Depth
	for ; b.more; b.more = b.table.Next() {
		own := placeOf(b.table, bookTimeColumn, bookSequenceColumn)
		if own.after(at) {
			break
		}
		if own == at {
			last = b.depth()
		}
	}
	if last != nil && b.table.Err() == nil {
		b.opts.Depth(last)
	}
	return b.table.Err()
}

func (b *bookFile) depth() *Depth {
	d := &Depth{Line: b.table.Line()}
	for column := firstLevelColumn; column < b.table.Width() && b.table.Has(column); column += 2 * sideColumns {
		d.Levels++
		d.Bids, d.Asks = b.appendLevel(d.Bids, column), b.appendLevel(d.Asks, column+sideColumns)
	}
	return d
}

func (b *bookFile) appendLevel(levels []Level, column int) []Level {
	t := b.table
	size := t.Fixed(column+1, 0)
	if size == 0 {
		return levels
	}
	price := t.Amount(column) // the two files need not write prices alike
	nano := price.Decimals() == 0 && price.Magnitude() >= nanoDigits || b.opts.Nano && price.Shifted(-nanoDecimals).Decimals() <= b.opts.PriceDecimals
	return append(levels, Level{ticks(t, column, b.opts.PriceDecimals, nano), size, int(t.Fixed(column+2, 0))})
}

package recorded

import (
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/lab/orderflow/internal/databento"
	"github.com/countinghouse/countinghouse/record"
)

// Books compares the exchange's books with the recorded ones during a replay.
type Books struct {
	// Of returns the best levels of the exchange's book. Nothing is compared while it is nil.
	Of func(instrument record.Symbol, depth int) (core.BookView, bool)
	// Equal counts the Compared books that have the same price, volume and number of orders at every level.
	Compared, Equal int
	// FirstDifference names the line of the first book that differs.
	FirstDifference string
}

func (b *Books) compare(in *Instrument, want *databento.Depth) {
	if b.Of == nil {
		return
	}
	b.Compared++
	got, _ := b.Of(in.Terms.Symbol, want.Levels)
	same := func(l matching.Level, r databento.Level) bool {
		return l.Price == r.Price && l.Volume == r.Volume && l.Orders == r.Orders
	}
	if slices.EqualFunc(got.Bids, want.Bids, same) && slices.EqualFunc(got.Asks, want.Asks, same) {
		b.Equal++
	} else if b.FirstDifference == "" {
		b.FirstDifference = fmt.Sprintf("%s, line %d", in.book, want.Line)
	}
}

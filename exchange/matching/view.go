package matching

import (
	"cmp"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Level is the visible total of the orders at one price.
type Level struct {
	Price  int64 // ticks
	Volume int64 // lots open, without those that icebergs hide
	Orders int
}

// Best returns the best price of one side of the book and the lots open there, without
// those that icebergs hide; ok is false when the side is empty.
func (b *Book) Best(side record.Side) (price, volume int64, ok bool) {
	h := b.half(side)
	if h.best == nil {
		return 0, 0, false
	}
	return h.priceOf(h.best), b.visibleAt(h.best), true
}

// Depth appends up to n levels of one side, best first, to dst.
func (b *Book) Depth(side record.Side, n int, dst []Level) []Level {
	h := b.half(side)
	for lv := h.best; lv != nil && n > 0; lv, n = lv.worse, n-1 {
		dst = append(dst, Level{Price: h.priceOf(lv), Volume: b.visibleAt(lv), Orders: int(lv.orders)})
	}
	return dst
}

// Orders returns the number of resting orders on one side, in O(1).
func (b *Book) Orders(side record.Side) int { return b.half(side).orders }

// Each yields the orders of one side in priority order until yield returns
// false. The book must not change meanwhile.
func (b *Book) Each(side record.Side, yield func(*order.Order) bool) {
	for lv := b.half(side).best; lv != nil; lv = lv.worse {
		for n := lv.head; n != nil; n = n.next {
			if !yield(&n.Order) {
				return
			}
		}
	}
}

// All returns the orders in the book: buyers first, then by priority.
func (b *Book) All() (orders []*order.Order) {
	for _, side := range []record.Side{record.Buy, record.Sell} {
		b.Each(side, func(o *order.Order) bool {
			orders = append(orders, o)
			return true
		})
	}
	return orders
}

// Copy returns copies of the orders of one side by priority.
func (b *Book) Copy(side record.Side) []order.Order {
	orders := make([]order.Order, 0, b.Orders(side))
	b.Each(side, func(o *order.Order) bool {
		orders = append(orders, *o)
		return true
	})
	return orders
}

// Within reports whether the best bid is not above upper, and the best ask not below lower.
func (b *Book) Within(lower, upper int64) bool {
	bid, _, bids := b.Best(record.Buy)
	ask, _, asks := b.Best(record.Sell)
	return (!bids || bid <= upper) && (!asks || ask >= lower)
}

// Of returns the resting orders that whose selects, ascending by id. It stops after n. It scans the orders in memory
// order, which in a large book is many times faster than following the queues.
func (b *Book) Of(n int, whose func(*order.Order) bool) (own []*order.Order) {
search:
	for _, slab := range b.pool.slabs {
		for i := range slab {
			if len(own) >= n {
				break search
			}
			if o := &slab[i]; whose(&o.Order) && o.level != nil && o.level != &pooled {
				own = append(own, &o.Order)
			}
		}
	}
	slices.SortFunc(own, func(x, y *order.Order) int { return cmp.Compare(x.ID, y.ID) })
	return own
}

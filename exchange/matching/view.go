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
	Volume int64 // open lots, excluding the hidden lots of icebergs
	Orders int
}

// Best returns the best price of one side of the book and the visible lots at that price; ok is false when the side is
// empty.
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

// scanFaster is how many nodes scan reads in the time that walk takes for one.
const scanFaster = 3

// Of returns the resting orders that match the predicate whose, ascending by id. It stops after n. If more match, it is
// undefined which ones it returns.
func (b *Book) Of(n int, whose func(*order.Order) bool) (own []*order.Order) {
	collect := func(o *order.Order) bool {
		if whose(o) {
			own = append(own, o)
		}
		return len(own) < n
	}
	switch {
	case n == 0:
	case b.Len()*scanFaster >= len(b.arena.slabs)*slabOrders:
		b.scan(collect)
	default:
		b.walk(collect)
	}
	slices.SortFunc(own, func(x, y *order.Order) int { return cmp.Compare(x.ID, y.ID) })
	return own
}

// scan yields the resting orders in memory order, until yield returns false.
func (b *Book) scan(yield func(*order.Order) bool) {
	for _, slab := range b.arena.slabs {
		for i := range slab {
			if n := &slab[i]; n.book == b.number && n.level != nil && n.level != &pooled && !yield(&n.Order) {
				return
			}
		}
	}
}

// walk yields the resting orders until yield returns false. It follows several queues in turns, so that their cache
// misses overlap.
func (b *Book) walk(yield func(*order.Order) bool) {
	queues := make([]*node, 0, 32)
	for i := range b.halves {
		for lv := b.halves[i].best; lv != nil || len(queues) > 0; {
			for ; lv != nil && len(queues) < cap(queues); lv = lv.worse {
				queues = append(queues, lv.head)
			}
			turn := queues
			queues = queues[:0]
			for _, n := range turn {
				if !yield(&n.Order) {
					return
				}
				if n.next != nil {
					queues = append(queues, n.next)
					prefetchNode(n.next)
				}
			}
		}
	}
}

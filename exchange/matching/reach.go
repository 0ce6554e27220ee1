package matching

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Touches reports whether o reaches the best price of the other side, or the book collects orders for an auction.
// Most orders do neither, and need none of the other checks in this file.
func (b *Book) Touches(o *order.Order) bool {
	h := b.half(o.Side.Opposite())
	return b.collects || h.best != nil && h.best.rank <= h.rankOf(o.Price)
}

// Crosses reports whether o could trade at all when it comes in.
func (b *Book) Crosses(o *order.Order) bool { return !b.collects && b.Touches(o) }

// Reaches reports whether o may trade at price.
func Reaches(o *order.Order, price int64) bool {
	if o.Side == record.Buy {
		return price <= o.Price
	}
	return price >= o.Price
}

// FillsMax returns an upper bound of the number of fills of o, in constant time.
func (b *Book) FillsMax(o *order.Order) int {
	if !b.Crosses(o) {
		return 0
	}
	return int(min(o.Remaining, int64(b.Orders(o.Side.Opposite()))))
}

// FillsExact returns the number of fills that o will have. It visits each maker.
func (b *Book) FillsExact(o *order.Order) int {
	if b.collects {
		return 0
	}
	fills := 0
	filled := b.eachMaker(o, func(*order.Order) bool {
		fills++
		return true
	})
	if o.TimeInForce == record.FOK && !filled {
		return 0
	}
	return fills
}

// MeetsOwn reports whether o would trade with an order of its own account. It visits
// only the orders that o would trade with. For an FOK order that cannot be filled, it
// visits all orders that o crosses. In an auction, o could trade with each order that it reaches.
func (b *Book) MeetsOwn(o *order.Order) bool {
	if b.collects {
		return len(b.Own(o)) > 0
	}
	own, whole := false, o.TimeInForce == record.FOK
	filled := b.eachMaker(o, func(maker *order.Order) bool {
		own = own || maker.AccountIndex == o.AccountIndex
		return !own || whole
	})
	return own && (filled || !whole)
}

// Own returns the orders of o's own account on the other side whose prices o reaches, by priority.
func (b *Book) Own(o *order.Order) (own []*order.Order) {
	b.Each(o.Side.Opposite(), func(maker *order.Order) bool {
		if Reaches(o, maker.Price) && maker.AccountIndex == o.AccountIndex {
			own = append(own, maker)
		}
		return Reaches(o, maker.Price)
	})
	return own
}

// eachMaker yields the orders that o can trade with, in matching order, until yield
// returns false. It reports whether the yielded orders fill o. At one price, all visible lots trade before hidden ones.
func (b *Book) eachMaker(o *order.Order, yield func(*order.Order) bool) (filled bool) {
	h, left := b.half(o.Side.Opposite()), o.Remaining
	for lv := h.best; lv != nil && left > 0 && Reaches(o, h.priceOf(lv)); lv = lv.worse {
		for n := lv.head; n != nil && left > 0; n = n.next {
			left -= b.visible(n)
			if !yield(&n.Order) {
				return left <= 0
			}
		}
		left -= lv.volume - b.visibleAt(lv)
	}
	return left <= 0
}

// Farthest returns the price farthest from zero at which o can trade: its limit, or the best price on the other side.
// The best price is farther for a seller who gets more than its limit, and for a buyer below zero. In an auction, o can
// trade at any price within the daily limits.
func (b *Book) Farthest(o *order.Order, t *order.Instrument) int64 {
	if o.Side == record.Buy && !t.Options.Has(record.BelowZero) {
		return o.Price
	}
	best, _, ok := b.Best(o.Side.Opposite())
	if b.collects {
		best, ok = t.Protection(o.Side.Opposite()), true
	}
	if ok && Reaches(o, best) && max(best, -best) > max(o.Price, -o.Price) {
		return best
	}
	return o.Price
}

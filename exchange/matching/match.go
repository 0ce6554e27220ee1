package matching

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Fill is one trade between an incoming and a resting order.
type Fill struct {
	Maker     *order.Order // Remaining is what the fill left; valid until Release
	Price     int64        // ticks, the maker's price
	Volume    int64        // lots, above zero
	MakerDone bool         // the maker has no lots left and is off the book
}

// Match executes o, which must not rest, against the other side as far as its price and
// time in force allow. It appends the fills to fills in the order in which they happen.
// A FOK order fills completely or not at all. A market order trades at its Price or
// better. Match reduces the Remaining of both orders, but never rests the remainder of
// o. A filled maker leaves the book and stays valid until the caller releases it. Each
// maker gets one fill, even if several parts of an iceberg trade; see takeParts.
//
// Match does not look at accounts: the caller prevents self-trades. While the book collects orders for an
// auction, nothing matches.
func (b *Book) Match(o *order.Order, fills []Fill) []Fill {
	h := b.half(o.Side.Opposite())
	limit := h.rankOf(o.Price)
	if b.collects || o.TimeInForce == record.FOK && !h.covers(limit, o.Remaining) {
		return fills
	}
	for lv := h.best; lv != nil && lv.rank <= limit && o.Remaining > 0; lv = h.best {
		if lv.icebergs > 0 {
			if o.Remaining < lv.volume {
				return b.takeParts(lv, o, fills)
			}
			delete(b.hidden, lv)
		}
		fills = b.take(h, lv, o, fills)
		if lv.head != nil {
			break
		}
		b.dropLevel(h, lv)
	}
	return fills
}

// take fills o from the head of one level's queue.
func (b *Book) take(h *half, lv *level, o *order.Order, fills []Fill) []Fill {
	price, ids := h.priceOf(lv), &b.arena.ids
	for n := lv.head; n != nil && o.Remaining > 0; n = lv.head {
		b.Touch(&n.Order)
		volume := min(n.Remaining, o.Remaining)
		n.Remaining -= volume
		o.Remaining -= volume
		lv.volume -= volume
		done := n.Remaining == 0
		if done {
			h.popHead(lv, n)
			ids.remove(ids.bucket(n.ID), n)
		}
		fills = append(fills, Fill{Maker: &n.Order, Price: price, Volume: volume, MakerDone: done})
	}
	return fills
}

func (h *half) popHead(lv *level, n *node) {
	lv.head = n.next
	if n.next == nil {
		lv.tail = nil
	} else {
		n.next.prev = nil
	}
	n.level, n.next = nil, nil
	lv.orders--
	h.orders--
}

// CanFill reports whether an incoming order with the given side and limit could trade
// at least volume lots at once. It visits only as many levels as it needs.
func (b *Book) CanFill(side record.Side, limit, volume int64) bool {
	h := b.half(side.Opposite())
	return h.covers(h.rankOf(limit), volume)
}

func (h *half) covers(limit, volume int64) bool {
	for lv := h.best; lv != nil && lv.rank <= limit && volume > 0; lv = lv.worse {
		volume -= lv.volume
	}
	return volume <= 0
}

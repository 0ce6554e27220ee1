package matching

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Book is the order book of one instrument. It is not safe for concurrent use.
//
// Prices may be any int64. The sum of the open lots at one price must fit into an
// int64.
type Book struct {
	halves   [2]half // buy, sell
	arena    *Arena
	number   uint64     // unique in the arena
	collects bool       // see Collect
	places   uint64     // the last node.place given out
	readings []*Reading // under way

	icebergs map[*node]order.Iceberg // from SetIceberg to Release
	hidden   map[*level]int64        // hidden lots, for levels with icebergs
	parts    []part                  // scratch of takeParts
}

// half is one side of a book. It turns prices into ranks, which ascend from the best
// price to the worst on both sides, so that the code below is the same for both.
//
// Invariants: ranks ascend strictly along the list from best; each level in the
// list has at least one order and is in the index under its rank, and the index
// holds nothing else; orders is the number of orders on all levels.
type half struct {
	flip   int64 // rank = price XOR flip: 0 for sells, all ones for buys
	best   *level
	orders int
	index  index
}

// level is the queue of the orders at one price. 64 bytes: one cache line.
//
// Invariants: volume is the sum of the orders' Remaining; orders counts the orders, and icebergs counts the ones
// in Book.icebergs.
type level struct {
	rank          int64
	volume        int64 // lots, including hidden ones
	orders        int32
	icebergs      int32
	head, tail    *node // first and last in time priority
	better, worse *level
	leaf          *page // the index page that holds the level
}

// node is an order and its place in the book. Order comes first, because a *order.Order
// from Acquire is cast back to its node. It has 128 bytes: two cache lines.
//
// Invariant: level is nil while the caller owns the order, and &pooled while the node is in a free list. Otherwise it
// is the level at which the order rests. A node may point to nothing but nodes and levels; see nodeSlab.
type node struct {
	order.Order
	next, prev *node
	level      *level
	sameBucket *node  // see ids
	book       uint64 // the number of the one that acquired it last
	place      uint64 // ascends along a queue, and is never reused in a book
}

// New returns an empty book with an arena of its own.
func New() *Book { return NewArena().NewBook() }

// NewBook returns an empty book. To give its memory back, release its orders.
func (a *Arena) NewBook() *Book {
	a.books++
	b := &Book{arena: a, number: a.books}
	b.half(record.Buy).flip = -1
	return b
}

func (b *Book) half(side record.Side) *half { return &b.halves[(side-record.Buy)&1] }

func (h *half) rankOf(price int64) int64   { return price ^ h.flip }
func (h *half) priceOf(level *level) int64 { return level.rank ^ h.flip }

// Rest puts o at the end of the queue at its price. o must be from Acquire, have open lots and an id that no resting
// order has. Outside an auction it must not cross the other side. Rest ignores an order that rests already.
func (b *Book) Rest(o *order.Order) {
	n := nodeOf(o)
	if n.level != nil {
		return
	}
	h := b.half(o.Side)
	rank := h.rankOf(n.Price)
	lv := h.index.find(rank)
	if lv == nil {
		lv = b.addLevel(h, rank)
	}
	b.places++
	n.level, n.prev, n.next, n.place = lv, lv.tail, nil, b.places
	if lv.tail == nil {
		lv.head = n
	} else {
		lv.tail.next = n
	}
	lv.tail = n
	lv.orders++
	lv.volume += n.Remaining
	h.orders++
	ids := &b.arena.ids
	if ids.count >= ids.limit {
		ids.grow()
	}
	ids.add(ids.bucket(n.ID), n)
	if len(b.icebergs) > 0 {
		b.hide(n)
	}
}

func (b *Book) addLevel(h *half, rank int64) *level {
	lv := b.arena.level()
	lv.rank = rank
	lv.better = h.index.add(b.arena, lv)
	if lv.better == nil {
		lv.worse, h.best = h.best, lv
	} else {
		lv.worse, lv.better.worse = lv.better.worse, lv
	}
	if lv.worse != nil {
		lv.worse.better = lv
	}
	return lv
}

// Remove takes o off the book but does not release it. Remove ignores an order that
// does not rest.
func (b *Book) Remove(o *order.Order) {
	n := nodeOf(o)
	if n.level == nil || n.level == &pooled {
		return
	}
	b.Touch(o)
	h, lv := b.half(o.Side), n.level
	if lv.icebergs > 0 {
		b.unhide(n)
	}
	if n.prev == nil {
		lv.head = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		lv.tail = n.prev
	} else {
		n.next.prev = n.prev
	}
	n.level, n.prev, n.next = nil, nil, nil
	lv.orders--
	lv.volume -= n.Remaining
	h.orders--
	ids := &b.arena.ids
	ids.remove(ids.bucket(n.ID), n)
	if lv.head == nil {
		b.dropLevel(h, lv)
	}
}

func (b *Book) dropLevel(h *half, lv *level) {
	if lv.better == nil {
		h.best = lv.worse
	} else {
		lv.better.worse = lv.worse
	}
	if lv.worse != nil {
		lv.worse.better = lv.better
	}
	h.index.remove(b.arena, lv)
	b.arena.putLevel(lv)
}

// Amend changes the price and the open lots of the resting order o, and its Volume by as
// many lots. An order that keeps its price and gets no larger keeps its place in
// the queue. Otherwise it goes to the end of the queue at its price. remaining must be
// above zero. The price must not cross the other side; to let an order cross, remove
// it, match it and rest it again. Amend ignores an order that does not rest.
func (b *Book) Amend(o *order.Order, price, remaining int64) (keptPriority bool) {
	n := nodeOf(o)
	if n.level == nil || n.level == &pooled {
		return false
	}
	if price == n.Price && remaining <= n.Remaining {
		b.Touch(o)
		if n.level.icebergs > 0 {
			b.resizePart(n, remaining, 0)
		}
		n.level.volume -= n.Remaining - remaining
		n.resize(remaining)
		return true
	}
	b.Remove(o)
	n.Price = price
	n.resize(remaining)
	b.Rest(o)
	return false
}

// resize sets the open lots, and changes Volume by the same amount so that the filled lots stay the same.
func (n *node) resize(remaining int64) {
	n.Volume += remaining - n.Remaining
	n.Remaining = remaining
}

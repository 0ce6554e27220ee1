package matching

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// A Reading copies one side of a book as it was at one moment, in steps between which the book may change. It walks the
// orders by priority. An order that is about to change before the walk has reached it is copied early; see Touch.
//
// Invariant: at rests in the book. It is nil once the Reading is complete.
type Reading struct {
	book   *Book
	side   record.Side
	take   func(*order.Order) bool
	left   int    // orders still to be taken
	newest uint64 // an order with a higher place came after the moment
	at     *node  // the next order of the walk

	walked [][]placed        // by priority; a slice for each step, so that no step moves earlier copies
	early  map[uint64]placed // by place
}

// placed is a copy of an order with its priority.
type placed struct {
	order.Order
	priority
}

type priority struct {
	rank  int64
	place uint64
}

func (p priority) compare(q priority) int {
	return cmp.Or(cmp.Compare(p.rank, q.rank), cmp.Compare(p.place, q.place))
}

func (n *node) priority() priority { return priority{n.level.rank, n.place} }

// Read begins to copy the n orders of a side for which take returns true. take sees each of them once, before it
// changes, and must not change its mind about the others. Call Step until it returns false.
func (b *Book) Read(side record.Side, n int, take func(*order.Order) bool) *Reading {
	r := &Reading{book: b, side: side, take: take, left: n, newest: b.places}
	if best := b.half(side).best; best != nil && n > 0 {
		r.at, r.early = best.head, map[uint64]placed{}
		b.readings = append(b.readings, r)
	}
	return r
}

// Touch must precede each change that a caller makes to a resting order. The book's own methods call it themselves. o
// must be from Acquire.
func (b *Book) Touch(o *order.Order) {
	if len(b.readings) > 0 {
		b.touch(nodeOf(o))
	}
}

func (b *Book) touch(n *node) {
	if n.level == nil || n.level == &pooled {
		return
	}
	for _, r := range b.readings {
		if r.at == nil || r.side != n.Side || n.priority().compare(r.at.priority()) < 0 {
			continue
		}
		if r.wants(n) {
			r.early[n.place] = placed{n.Order, n.priority()}
		}
		if n == r.at { // it may leave its queue
			r.advance()
		}
	}
}

// wants reports whether the caller must copy n now.
func (r *Reading) wants(n *node) bool {
	if _, copied := r.early[n.place]; copied || n.place > r.newest || !r.take(&n.Order) {
		return false
	}
	r.left--
	return true
}

func (r *Reading) advance() {
	switch n := r.at; {
	case r.left == 0:
		r.at = nil
	case n.next != nil && n.place <= r.newest:
		r.at = n.next
	case n.level.worse != nil:
		r.at = n.level.worse.head
	default:
		r.at = nil
	}
}

// Step visits up to n orders, and reports whether more steps are needed.
func (r *Reading) Step(n int) bool {
	var copies []placed
	for ; n > 0 && r.at != nil; n-- {
		if r.wants(r.at) {
			if copies == nil {
				copies = make([]placed, 0, min(n, r.left+1))
			}
			copies = append(copies, placed{r.at.Order, r.at.priority()})
		}
		r.advance()
	}
	if len(copies) < cap(copies)/2 {
		copies = slices.Clone(copies)
	}
	if copies != nil {
		r.walked = append(r.walked, copies)
	}
	if r.at == nil {
		r.book.readings = slices.DeleteFunc(r.book.readings, func(x *Reading) bool { return x == r })
	}
	return r.at != nil
}

// Orders yields the copies by priority, after the last Step. It does not use the book.
func (r *Reading) Orders() iter.Seq[*order.Order] {
	return func(yield func(*order.Order) bool) {
		early := slices.SortedFunc(maps.Values(r.early), func(a, b placed) int { return a.compare(b.priority) })
		for walked, i := r.walked, 0; len(walked)+len(early) > 0; {
			var next *placed
			if len(walked) == 0 || len(early) > 0 && early[0].compare(walked[0][i].priority) < 0 {
				next, early = &early[0], early[1:]
			} else if next, i = &walked[0][i], i+1; i == len(walked[0]) {
				walked, i = walked[1:], 0
			}
			if !yield(&next.Order) {
				return
			}
		}
	}
}

package trigger

import (
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// A Reading copies a list as it was at one moment, in steps between which the list may change. Get, Elected and Elect
// first copy an order for it, so every change of an order must begin with one of them.
type Reading struct {
	list   *List
	take   func(*order.Order) bool
	left   []*order.Stop
	early  map[*order.Stop]order.Stop
	copies [][]order.Stop // by step
}

// Read begins to copy the orders for which take returns true. It copies one pointer for each order of the list. Call
// Step until it returns false.
func (l *List) Read(take func(*order.Order) bool) *Reading {
	r := &Reading{list: l, take: take, left: l.All(), early: map[*order.Stop]order.Stop{}}
	l.readings = append(l.readings, r)
	return r
}

func (l *List) touch(s *order.Stop) *order.Stop {
	for _, r := range l.readings {
		if _, copied := r.early[s]; !copied && s != nil {
			r.early[s] = *s
		}
	}
	return s
}

// Step visits up to n orders, and reports whether more steps are needed.
func (r *Reading) Step(n int) bool {
	var copies []order.Stop
	n = min(n, len(r.left))
	for _, s := range r.left[:n] {
		if !r.take(&s.Order) {
			continue
		}
		was, copied := r.early[s]
		if !copied {
			was = *s
		}
		copies = append(copies, was)
	}
	if r.left, r.copies = r.left[n:], append(r.copies, copies); len(r.left) == 0 {
		r.list.readings = slices.DeleteFunc(r.list.readings, func(x *Reading) bool { return x == r })
	}
	return len(r.left) > 0
}

// Orders returns the copies in the order of All, after the last Step; nil if there are none. It does not use the list.
func (r *Reading) Orders() []order.Stop { return slices.Concat(r.copies...) }

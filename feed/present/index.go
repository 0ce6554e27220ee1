package present

// This file has what only a server needs: the orders of each account, and the price levels of each book.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// listed has the open orders of an account, in the order of their entries. A place stays empty for a while after its order has ended.
type listed struct {
	places []place
	empty  int
}

type place struct {
	globalSeq uint64
	order     *Order
}

func (l *listed) find(globalSeq uint64) (int, bool) {
	return slices.BinarySearchFunc(l.places, globalSeq, func(p place, globalSeq uint64) int { return cmp.Compare(p.globalSeq, globalSeq) })
}

// sizes is a sum of sizes in both units.
type sizes struct{ lots, quantity Fixed }

func (s *sizes) in(o *Order) *Fixed {
	if o.InLots {
		return &s.lots
	}
	return &s.quantity
}

func (s sizes) total(lot Fixed) Fixed { return s.lots.timesLot(lot).plus(s.quantity) }

// level is the orders of one side at one price.
type level struct {
	price        Fixed
	left, hidden sizes
	orders       uint32
}

// side has its levels from the worst to the best, because most changes are near the best.
type side []*level

func (b *book) sideOf(s record.Side) *side { return &b.sides[(s-record.Buy)&1] }

// worseFirst compares the prices of a side.
func worseFirst(s record.Side, a, b Fixed) int {
	if s == record.Sell {
		return b.compare(a)
	}
	return a.compare(b)
}

func (s side) find(o *Order) (int, bool) {
	return slices.BinarySearchFunc(s, o, func(l *level, o *Order) int { return worseFirst(o.Side, l.price, o.Price) })
}

func (l *level) add(o *Order) {
	left, hidden := l.left.in(o), l.hidden.in(o)
	*left, *hidden = left.plus(o.Left), hidden.plus(o.hidden())
	l.orders++
}

func (s *side) add(o *Order) {
	i, isFound := s.find(o)
	if !isFound {
		*s = slices.Insert(*s, i, &level{price: o.Price})
	}
	(*s)[i].add(o)
}

func (s *side) remove(o *Order) {
	i, _ := s.find(o)
	l := (*s)[i]
	left, hidden := l.left.in(o), l.hidden.in(o)
	*left, *hidden = left.minus(o.Left), hidden.minus(o.hidden())
	l.orders--
	if l.orders == 0 {
		*s = slices.Delete(*s, i, i+1)
	}
}

// Index makes a state ready for OpenOrders and Depth. It then keeps the index up to date.
func (s *State) Index() {
	s.orders.byAccount = make(map[uint64]*listed)
	for _, b := range s.books {
		levels := map[record.Side]map[Fixed]*level{record.Buy: {}, record.Sell: {}}
		for _, o := range b.orders {
			if o.IsOpen() {
				l := s.orders.listOf(o)
				l.places = append(l.places, place{o.GlobalSeq, o})
			}
			if !o.isInBook() {
				continue
			}
			byPrice := levels[o.Side]
			if byPrice[o.Price] == nil {
				byPrice[o.Price] = &level{price: o.Price}
			}
			byPrice[o.Price].add(o)
		}
		for which, byPrice := range levels {
			*b.sideOf(which) = slices.SortedFunc(maps.Values(byPrice), func(a, b *level) int { return worseFirst(which, a.price, b.price) })
		}
	}
	for _, l := range s.orders.byAccount {
		slices.SortFunc(l.places, func(a, b place) int { return cmp.Compare(a.globalSeq, b.globalSeq) })
	}
}

func (all *orders) listOf(o *Order) *listed {
	l := all.byAccount[o.Account.Number]
	if l == nil {
		l = new(listed)
		all.byAccount[o.Account.Number] = l
	}
	return l
}

// reindex follows put.
func (all *orders) reindex(old, next *Order) {
	if all.byAccount == nil {
		return
	}
	if next.isInBook() {
		next.book.sideOf(next.Side).add(next)
	}
	if next.IsOpen() {
		all.list(next)
	}
	if old != nil {
		all.unindex(old, next.IsOpen() && next.GlobalSeq == old.GlobalSeq)
	}
}

// unindex leaves the order's place in its account's list if a later state of it has taken that.
func (all *orders) unindex(o *Order, isPlaceTaken bool) {
	if all.byAccount == nil || !o.IsOpen() {
		return
	}
	if !o.Waits {
		o.book.sideOf(o.Side).remove(o)
	}
	if !isPlaceTaken {
		all.unlist(o)
	}
}

func (all *orders) list(o *Order) {
	l := all.listOf(o)
	i, isFound := l.find(o.GlobalSeq)
	switch {
	case !isFound:
		l.places = slices.Insert(l.places, i, place{globalSeq: o.GlobalSeq})
	case l.places[i].order == nil:
		l.empty--
	}
	l.places[i].order = o
}

func (all *orders) unlist(o *Order) {
	l := all.byAccount[o.Account.Number]
	i, _ := l.find(o.GlobalSeq)
	l.places[i].order = nil
	l.empty++
	switch {
	case l.empty == len(l.places):
		delete(all.byAccount, o.Account.Number)
	case 2*l.empty > len(l.places):
		l.places, l.empty = slices.DeleteFunc(l.places, func(p place) bool { return p.order == nil }), 0
	}
}

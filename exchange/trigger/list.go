// Package trigger holds one instrument's stop orders.
package trigger

import (
	"cmp"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// OrdersMax bounds the stop orders of one instrument. A single trade can trigger all of them, which blocks other
// requests for about 150 ms.
const OrdersMax = 1 << 16

// AccountOrdersMax bounds one account's stop orders in an instrument. Stop orders need no funds, so without this bound
// an empty account could use up OrdersMax.
const AccountOrdersMax = 1 << 10

// List holds stop orders until they become active. An order is elected when a trade reaches its trigger price. The zero
// value is empty. It is not goroutine-safe.
//
// Invariants: each order is in byID and in one of the slices: in elected if and only if its Elected is
// set. accounts has how many orders each account has, by account index, and no zeros.
type List struct {
	// Total, if set, counts the orders of all lists that share it.
	Total *Total
	// waiting has one slice of orders that wait for a rise, and one for a fall. Each slice ends with the next order to
	// be elected: the nearest trigger price, then the lowest id.
	waiting  [2][]*order.Stop
	elected  []*order.Stop // the next one to become active is the first
	byID     map[uint64]*order.Stop
	accounts map[uint32]int
	readings []*Reading // under way
}

// Total counts the orders of several lists, and how many of them are elected.
type Total struct{ Orders, Elected int }

// Len returns the number of orders.
func (l *List) Len() int { return len(l.byID) }

// Count returns the number of orders of an account.
func (l *List) Count(account uint32) int { return l.accounts[account] }

// Get returns the order with an id, nil if there is none.
func (l *List) Get(id uint64) *order.Stop {
	if len(l.byID) == 0 { // the common case, which must be fast
		return nil
	}
	return l.touch(l.byID[id])
}

// Add adds an order whose id is not in the list. An order that is already elected joins the end of the elected queue.
func (l *List) Add(s *order.Stop) {
	if l.byID == nil {
		l.byID, l.accounts = make(map[uint64]*order.Stop), make(map[uint32]int)
	}
	l.byID[s.ID] = s
	l.count(1, 0)
	l.accounts[s.AccountIndex]++
	if s.Elected {
		l.count(0, 1)
		l.elected = append(l.elected, s)
		return
	}
	side := l.side(s)
	at, _ := slices.BinarySearchFunc(*side, s, later)
	*side = slices.Insert(*side, at, s)
}

func (l *List) count(orders, elected int) {
	if l.Total != nil {
		l.Total.Orders += orders
		l.Total.Elected += elected
	}
}

func (l *List) side(s *order.Stop) *[]*order.Stop { return &l.waiting[(s.Trigger-record.Rise)&1] }

// later compares orders that wait for the same direction. The order that is elected last sorts first.
func later(a, b *order.Stop) int {
	byPrice := cmp.Compare(b.TriggerPrice, a.TriggerPrice)
	if a.Trigger == record.Fall {
		byPrice = -byPrice
	}
	return cmp.Or(byPrice, cmp.Compare(b.ID, a.ID))
}

// Remove removes the order with an id, and reports whether there was one.
func (l *List) Remove(id uint64) bool {
	s := l.byID[id]
	if s == nil {
		return false
	}
	delete(l.byID, id)
	l.count(-1, 0)
	if s.Elected {
		l.count(0, -1)
	}
	if l.accounts[s.AccountIndex]--; l.accounts[s.AccountIndex] == 0 {
		delete(l.accounts, s.AccountIndex)
	}
	switch {
	case !s.Elected:
		side := l.side(s)
		at, _ := slices.BinarySearchFunc(*side, s, later)
		*side = slices.Delete(*side, at, at+1)
	case l.elected[0] == s: // the common case; shifting the slice would be too slow
		l.elected[0] = nil
		l.elected = l.elected[1:]
	default:
		at := slices.Index(l.elected, s)
		l.elected = slices.Delete(l.elected, at, at+1)
	}
	return true
}

// Elect marks the orders that a trade at price triggers. Rise orders are queued before Fall orders. Within each group,
// the nearest trigger price comes first, then the lowest id.
func (l *List) Elect(price int64) {
	for i := range l.waiting {
		side := &l.waiting[i]
		for n := len(*side); n > 0 && (*side)[n-1].ReachedBy(price); n-- {
			s := l.touch((*side)[n-1])
			s.Elected = true
			l.count(0, 1)
			l.elected = append(l.elected, s)
			(*side)[n-1] = nil
			*side = (*side)[:n-1]
		}
	}
}

// Elected returns the order that becomes active next, nil if none was elected.
func (l *List) Elected() *order.Stop {
	if len(l.elected) == 0 {
		return nil
	}
	return l.touch(l.elected[0])
}

// All returns the elected orders, then the Rise orders, then the Fall orders. Each group is in the order of activation.
func (l *List) All() []*order.Stop {
	all := append(make([]*order.Stop, 0, l.Len()), l.elected...)
	for _, side := range l.waiting {
		for _, s := range slices.Backward(side) {
			all = append(all, s)
		}
	}
	return all
}

// Which returns the orders that match the predicate, in the order of All.
func (l *List) Which(is func(*order.Order) bool) (orders []*order.Order) {
	for _, s := range l.All() {
		if is(&s.Order) {
			orders = append(orders, &s.Order)
		}
	}
	return orders
}

// Copy returns copies of all orders, in the order of All; nil if there are none.
func (l *List) Copy() (copies []order.Stop) {
	if l.Len() == 0 {
		return nil
	}
	for _, s := range l.All() {
		copies = append(copies, *s)
	}
	return copies
}

// Of returns the orders of an account, in the order of All.
func (l *List) Of(account uint32) (own []*order.Stop) {
	left := l.accounts[account]
	if left == 0 {
		return nil
	}
	for _, s := range l.All() {
		if s.AccountIndex == account {
			own = append(own, s)
		}
	}
	return own
}

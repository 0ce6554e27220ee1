package matching

import (
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Calls that break a rule of the contract change nothing.
func TestMisuseChangesNothing(t *testing.T) {
	book := New()
	first, second := rest(book, 10), rest(book, 10)
	book.Rest(first)
	book.Release(second)
	loose := book.Acquire()
	loose.Side = record.Buy
	book.Remove(loose)
	if book.Amend(loose, 10, 1) {
		t.Error("Amend of an order that does not rest kept its priority")
	}
	book.Release(loose)
	book.Release(loose)
	book.Remove(loose)
	book.Rest(loose)
	if a, b := book.Acquire(), book.Acquire(); a == b || a == second || b == second {
		t.Error("an order was given out twice")
	}
	if err := book.check(); err != nil {
		t.Error(err)
	}
	var ids []*order.Order
	book.Each(record.Buy, func(o *order.Order) bool { ids = append(ids, o); return len(ids) < 2 })
	if len(ids) != 2 || ids[0] != first || ids[1] != second || book.Orders(record.Buy) != 2 {
		t.Errorf("the queue is %v", ids)
	}
}

func TestDepthStopsAtN(t *testing.T) {
	book := New()
	for p := range int64(5) {
		rest(book, p)
	}
	if got := book.Depth(record.Buy, 2, nil); len(got) != 2 || got[0].Price != 4 || got[1].Price != 3 {
		t.Errorf("depth 2 is %v", got)
	}
	if got := book.Depth(record.Buy, 0, nil); got != nil {
		t.Errorf("depth 0 is %v", got)
	}
}

// Of finds only resting orders, not those that a caller has acquired or released.
func TestOf(t *testing.T) {
	b := New()
	var all []*order.Order
	for i := range 2000 {
		o := b.Acquire()
		*o = order.Order{ID: uint64(i + 1), AccountIndex: uint32(i % 4), Side: record.Buy, Price: int64(i % 7), Volume: 1, Remaining: 1}
		if all = append(all, o); i%5 > 0 {
			b.Rest(o)
		}
		if i%5 == 1 {
			b.Remove(o)
			b.Release(o)
		}
	}
	for account := range uint32(4) {
		want := 0
		for i, o := range all {
			if i%4 == int(account) && i%5 > 1 {
				want++
				if !slices.Contains(b.Of(len(all), func(o *order.Order) bool { return o.AccountIndex == account }), o) {
					t.Fatalf("order %d is missing", o.ID)
				}
			}
		}
		if got := len(b.Of(len(all), func(o *order.Order) bool { return o.AccountIndex == account })); got != want {
			t.Errorf("account %d: %d orders, want %d", account, got, want)
		}
	}
	if got := b.Of(3, func(*order.Order) bool { return true }); len(got) != 3 {
		t.Errorf("%d orders instead of 3", len(got))
	}
	for _, o := range b.Of(100, func(o *order.Order) bool { return o.AccountIndex == 2 }) {
		b.Remove(o)
		b.Release(o)
	}
	for id := range uint64(100) { // these reuse the freed slots
		o := b.Acquire()
		*o = order.Order{ID: 9000 + id, AccountIndex: 9, Side: record.Buy, Volume: 1, Remaining: 1}
		b.Rest(o)
	}
	if got := b.Of(100, func(o *order.Order) bool { return o.AccountIndex == 9 }); len(got) != 100 || !slices.IsSortedFunc(got, func(x, y *order.Order) int { return int(x.ID) - int(y.ID) }) {
		t.Errorf("%d orders, which are not ascending by id", len(got))
	}
}

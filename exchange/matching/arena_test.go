package matching

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Books in one arena behave like books with an arena each, even if their ids overlap. The first book has most orders,
// so that Of takes both of its ways.
func TestBooksOfAnArenaAreIndependent(t *testing.T) {
	const books, steps = 4, 60_000
	rng, arena := rand.New(rand.NewPCG(1, 2)), NewArena()
	var shared, alone [books]*Book
	for i := range books {
		shared[i], alone[i] = arena.NewBook(), New()
	}
	for step := range steps {
		i := max(0, rng.IntN(10*books)-9*books)
		o := order.Order{ID: 1 + rng.Uint64N(4000), AccountIndex: rng.Uint32N(5), Side: record.Side(1 + rng.IntN(2)), Volume: 1 + rng.Int64N(5)}
		if o.Remaining, o.Price = o.Volume, rng.Int64N(200)-3; o.Side == record.Buy {
			o.Price = -o.Price
		}
		if got, want := toggle(shared[i], o), toggle(alone[i], o); !slices.Equal(got, want) {
			t.Fatalf("step %d, book %d: %+v, want %+v", step, i, got, want)
		}
		if step%500 != 0 {
			continue
		}
		for i, b := range shared {
			if err := b.check(); err != nil {
				t.Fatalf("step %d, book %d: %v", step, i, err)
			}
			whose := func(o *order.Order) bool { return o.AccountIndex == 1 }
			want := slices.DeleteFunc(alone[i].All(), func(o *order.Order) bool { return !whose(o) })
			slices.SortFunc(want, func(x, y *order.Order) int { return int(x.ID) - int(y.ID) })
			if got := b.Of(len(want)+step/500%2, whose); !slices.EqualFunc(got, want, func(x, y *order.Order) bool { return *x == *y }) {
				t.Fatalf("step %d, book %d: Of finds %d orders, want %d", step, i, len(got), len(want))
			}
		}
	}
	if nodes := len(arena.slabs) * slabOrders; shared[0].Len()*scanFaster < nodes || shared[1].Len()*scanFaster >= nodes {
		t.Errorf("books of %d and %d orders in %d nodes do not try both ways", shared[0].Len(), shared[1].Len(), nodes)
	}
}

// toggle cancels the order with o's id, or submits o if there is none. It returns the orders that it cancelled or met.
func toggle(b *Book, o order.Order) (met []order.Order) {
	if found := b.Find(o.ID); found != nil {
		b.PrefetchQueue(found)
		met = append(met, *found)
		b.Remove(found)
		b.Release(found)
		return met
	}
	b.PrefetchPlace(&o)
	taker := b.Acquire()
	*taker = o
	for _, f := range b.Match(taker, nil) {
		if met = append(met, *f.Maker); f.MakerDone {
			b.Release(f.Maker)
		}
	}
	if taker.Remaining > 0 {
		b.Rest(taker)
	}
	b.Release(taker) // unless it rests
	return met
}

func TestBooksReuseEachOthersMemory(t *testing.T) {
	arena := NewArena()
	for id := range uint64(100) {
		b := arena.NewBook()
		o := restWithID(b, id+1)
		b.Remove(o)
		b.Release(o)
	}
	if len(arena.slabs) != 1 {
		t.Errorf("%d slabs for one order at a time", len(arena.slabs))
	}
}

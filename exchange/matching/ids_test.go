package matching

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

func restWithID(b *Book, id uint64) *order.Order {
	o := b.Acquire()
	*o = order.Order{ID: id, Side: record.Buy, Price: int64(id % 50), Volume: 1, Remaining: 1}
	b.Rest(o)
	return o
}

// Find agrees with a map while orders rest, are cancelled and trade.
func TestFindIsAMap(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		b, model := New(), make(map[uint64]*order.Order)
		var ids []uint64
		next := uint64(0)
		for range 60_000 {
			grow := 40 + 20*int(next/10_000%2) // 40 or 60 percent are new orders
			switch k := rng.IntN(100); {
			case k < grow:
				next += 1 + rng.Uint64N(3)
				model[next], ids = restWithID(b, next), append(ids, next)
			case k > 95:
				for _, f := range b.Match(&order.Order{Side: record.Sell, Remaining: 1}, nil) {
					delete(model, f.Maker.ID)
					b.Release(f.Maker)
				}
			case len(ids) > 0:
				i := rng.IntN(len(ids))
				if o := model[ids[i]]; o != nil {
					b.Remove(o)
					b.Release(o)
				}
				delete(model, ids[i])
				ids[i], ids = ids[len(ids)-1], ids[:len(ids)-1]
			}
			if probe := rng.Uint64N(next + 2); b.Find(probe) != model[probe] {
				t.Fatalf("seed %d: id %d: %v, want %v", seed, probe, b.Find(probe), model[probe])
			}
		}
		if err := b.check(); err != nil || b.Len() != len(model) {
			t.Fatalf("seed %d: %d orders, want %d; %v", seed, b.Len(), len(model), err)
		}
		for id, o := range model {
			if b.Find(id) != o {
				t.Fatalf("seed %d: id %d is lost", seed, id)
			}
		}
	}
}

// The ids of the orders that stay in the books may have any stride.
func TestIDsSpread(t *testing.T) {
	const orders = 10_000
	for _, stride := range []uint64{1, 2, 3, 64, 300, 1 << 10, 1 << 15, 1<<15 + 1, 1 << 20, 1 << 36} {
		b, steps := New(), 0
		for i := range uint64(orders) {
			restWithID(b, 1+i*stride)
		}
		for _, n := range slices.Concat(b.arena.ids.table.buckets, b.arena.ids.old.buckets) {
			for depth := 0; n != nil; n, depth = n.sameBucket, depth+1 {
				steps += depth
			}
		}
		if steps > 2*orders {
			t.Errorf("stride %d: finding %d orders passes %d others", stride, orders, steps)
		}
	}
}

// No order waits until the whole table has moved, and each is found at every step.
func TestTheTableOfIDsGrowsInSteps(t *testing.T) {
	b, steps := New(), 0
	x := &b.arena.ids
	for id := uint64(1); id <= 3000; id++ {
		restWithID(b, id*7)
		if x.old.buckets == nil {
			continue
		}
		steps++
		if o := b.Find(id / 2 * 7); o != nil {
			b.Remove(o)
			b.Rest(o)
		}
		for earlier := uint64(1); earlier <= id; earlier++ {
			if o := b.Find(earlier * 7); o == nil || o.ID != earlier*7 {
				t.Fatalf("of %d orders, number %d is found as %v", id, earlier, o)
			}
		}
		if err := b.check(); err != nil {
			t.Fatalf("%d orders: %v", id, err)
		}
	}
	if steps < 100 || x.old.buckets != nil {
		t.Errorf("%d steps, and %d old buckets are left", steps, len(x.old.buckets))
	}
}

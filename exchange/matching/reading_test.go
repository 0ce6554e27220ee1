package matching

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Overlapping readings each show their own moment, whatever happens between their steps.
func TestAReadingShowsOneMoment(t *testing.T) {
	rng, b, id := rand.New(rand.NewPCG(1, 2)), New(), uint64(0)
	change := func() {
		all := b.All()
		switch n := rng.IntN(4); {
		case n == 0 || len(all) < 30:
			id++
			o := b.Acquire()
			*o = order.Order{ID: id, Side: record.Buy, Price: rng.Int64N(6), Volume: 9, Remaining: 9}
			b.SetIceberg(o, order.Iceberg{Display: max(0, rng.Int64N(8)-4)})
			b.Rest(o)
		case n == 1:
			o := all[rng.IntN(len(all))]
			b.Remove(o)
			b.Release(o)
		case n == 2:
			b.Amend(all[rng.IntN(len(all))], rng.Int64N(6), 1+rng.Int64N(9))
		default:
			for _, f := range b.Match(&order.Order{Side: record.Sell, Remaining: 1 + rng.Int64N(20)}, nil) {
				b.Release(f.Maker)
			}
		}
	}
	var readings [2]*Reading
	var wanted [2][]order.Order
	seen := 0
	for range 20_000 {
		change()
		i := rng.IntN(2) // the second reads every other order
		if readings[i] == nil {
			take := func(o *order.Order) bool { seen++; return i == 0 || o.ID%2 == 0 }
			wanted[i] = slices.DeleteFunc(b.Copy(record.Buy), func(o order.Order) bool { return !take(&o) })
			readings[i] = b.Read(record.Buy, len(wanted[i]), take)
			continue
		}
		seen = 0
		more := readings[i].Step(2)
		if seen > 2 {
			t.Fatalf("a step of 2 visited %d orders", seen)
		}
		if more {
			continue
		}
		var got []order.Order
		for o := range readings[i].Orders() {
			got = append(got, *o)
		}
		if !slices.Equal(got, wanted[i]) || slices.Contains(b.readings, readings[i]) {
			t.Fatalf("got %v\nwant %v\nwith %d readings left", got, wanted[i], len(b.readings))
		}
		readings[i] = nil
	}
}

func TestALargeTableOfIDsIsAllocatedAhead(t *testing.T) {
	b := New()
	for id := uint64(1); id <= idBucketsAtOnce*5/8; id++ {
		o := b.Acquire()
		*o = order.Order{ID: id, Side: record.Buy, Remaining: 1}
		b.Rest(o)
		if b.Find(id/2+1) == nil || id == idBucketsAtOnce/2-1000 && b.arena.ids.next == nil {
			t.Fatalf("with %d orders, one is lost or no table is under way", id)
		}
	}
	if x := &b.arena.ids; len(x.table.buckets) != 2*idBucketsAtOnce || x.old.buckets != nil || x.next != nil {
		t.Errorf("%d buckets, and %d old ones", len(x.table.buckets), len(x.old.buckets))
	}
}

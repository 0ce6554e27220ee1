package matching

import (
	"math/bits"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// ids finds resting orders by id. It is a hash table whose chains run through the nodes themselves, so adding an order
// never probes.
//
// Invariant: there are at least twice as many buckets as orders.
type ids struct {
	buckets []*node // a power of two; chains are linked by sameBucket
	bits    uint8   // log2(len(buckets))
	count   int
}

const idBucketsMin = 1 << 6

func newIDs(buckets int) ids {
	return ids{buckets: make([]*node, buckets), bits: uint8(bits.TrailingZeros(uint(buckets)))}
}

// bucket gives consecutive ids consecutive buckets, so recent orders share cache lines and never collide. Each lap
// around the table starts at a scattered offset. Otherwise a book that gets every 64th order would use few buckets.
func (x *ids) bucket(id uint64) **node {
	lap := id >> (x.bits & 63)
	return &x.buckets[(id+lap*0x9E3779B97F4A7C15>>32)&uint64(len(x.buckets)-1)]
}

func (x *ids) add(n *node) {
	first := x.bucket(n.ID)
	n.sameBucket, *first = *first, n
	x.count++
}

// remove takes out n, which must be in the table.
func (x *ids) remove(n *node) {
	link := x.bucket(n.ID)
	for *link != n {
		link = &(*link).sameBucket
	}
	*link = n.sameBucket
	x.count--
}

func (x *ids) full() bool { return x.count*2 >= len(x.buckets) }

func (x *ids) grow() {
	old := x.buckets
	*x = newIDs(2 * len(old))
	for _, n := range old {
		for n != nil {
			next := n.sameBucket
			x.add(n)
			n = next
		}
	}
}

// Find returns the resting order with an id, or nil.
func (b *Book) Find(id uint64) *order.Order {
	for n := *b.ids.bucket(id); n != nil; n = n.sameBucket {
		if n.ID == id {
			return &n.Order
		}
	}
	return nil
}

// Len returns the number of resting orders.
func (b *Book) Len() int { return b.ids.count }

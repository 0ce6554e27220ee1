package matching

import (
	"math/bits"
	"runtime"
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// ids finds resting orders by id. It is a hash table whose chains run through the nodes themselves, so adding an order
// never probes. It grows in steps, because moving millions of orders at once would stop trading for a second.
//
// Invariant: table has at least twice as many buckets as there are orders.
type ids struct {
	table table
	count int
	limit int // the count at which grow has work to do

	old   table  // the previous table during growth; empty once all its buckets are moved
	moved uint64 // how many buckets of old have been moved

	next chan table // delivers the table for the coming growth, if that is large
}

// table is an array of hash chains, linked by sameBucket. Its length is a power of two.
type table struct {
	buckets []*node
	bits    uint8 // log2(len(buckets))
}

const (
	idBucketsMin = 1 << 6
	// idBucketsMoved is how many buckets one step moves. Growth is complete long before the new table is half full.
	idBucketsMoved = 32
	// A table of more than idBucketsAtOnce buckets is allocated ahead, by another goroutine. The runtime takes
	// milliseconds to clear it, and may make the caller help the garbage collector.
	idBucketsAtOnce = 1 << 17
)

// newTable hides the buckets from the garbage collector; see nodeSlab. Whoever reads one must keep the arena meanwhile.
func newTable(buckets int) table {
	words := make([]uintptr, buckets)
	return table{buckets: unsafe.Slice((**node)(unsafe.Pointer(&words[0])), buckets), bits: uint8(bits.TrailingZeros(uint(buckets)))}
}

// index gives consecutive ids consecutive buckets, so recent orders share cache lines and never collide. Each lap
// around the table starts at a scattered offset. Otherwise orders with every 64th id would use few buckets.
func (t *table) index(id uint64) uint64 {
	return (id + id>>(t.bits&63)*0x9E3779B97F4A7C15>>32) & uint64(len(t.buckets)-1)
}

func (x *ids) bucket(id uint64) **node {
	if x.old.buckets != nil {
		if i := x.old.index(id); i >= x.moved {
			return &x.old.buckets[i]
		}
	}
	return &x.table.buckets[x.table.index(id)]
}

// add puts n into its bucket. The caller looks up the bucket, so that both calls are small enough to be inlined.
func (x *ids) add(bucket **node, n *node) {
	n.sameBucket, *bucket = *bucket, n
	x.count++
}

// remove takes n out of its bucket.
func (x *ids) remove(link **node, n *node) {
	for *link != n {
		link = &(*link).sameBucket
	}
	*link = n.sameBucket
	x.count--
}

// grow does the next step of growth. Call it before add, if count has reached limit.
func (x *ids) grow() {
	switch n := len(x.table.buckets); {
	case x.old.buckets != nil:
	case n < idBucketsAtOnce:
		x.old, x.table, x.moved, x.limit = x.table, newTable(2*n), 0, 0
	case x.next == nil:
		next := make(chan table, 1)
		go func() { next <- newTable(2 * n) }()
		x.next, x.limit = next, n/2
		return
	default:
		x.old, x.table, x.moved, x.limit = x.table, <-x.next, 0, 0
		x.next = nil
	}
	for range idBucketsMoved {
		n := x.old.buckets[x.moved]
		x.old.buckets[x.moved] = nil
		x.moved++
		for n != nil {
			next, first := n.sameBucket, &x.table.buckets[x.table.index(n.ID)]
			n.sameBucket, *first = *first, n
			n = next
		}
	}
	if x.moved == uint64(len(x.old.buckets)) {
		x.old, x.limit = table{}, len(x.table.buckets)/2
		if len(x.table.buckets) >= idBucketsAtOnce {
			x.limit -= x.limit / 32
		}
	}
}

// Find returns the resting order with an id, or nil.
func (b *Book) Find(id uint64) *order.Order {
	n := *b.arena.ids.bucket(id)
	runtime.KeepAlive(b) // see newTable
	for ; n != nil; n = n.sameBucket {
		if n.ID == id && n.book == b.number {
			return &n.Order
		}
	}
	return nil
}

// Len returns the number of resting orders.
func (b *Book) Len() int { return b.halves[0].orders + b.halves[1].orders }

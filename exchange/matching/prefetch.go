package matching

import (
	"cmp"
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/prefetch"
)

// PrefetchPlace starts to load what an incoming order needs first: the best levels, and the index entry for its price.
// It does nothing for a price far from recent orders. It calculates addresses by hand: a nil check would stall.
func (b *Book) PrefetchPlace(o *order.Order) {
	own, other := b.half(o.Side), b.half(o.Side.Opposite())
	key := keyOf(own.rankOf(o.Price))
	if leaf := unsafe.Pointer(own.index.near[key>>pageBits%nearLeaves]); leaf != nil {
		slot := unsafe.Offsetof(page{}.slots) + uintptr(key&slotMask)*unsafe.Sizeof(leaf)
		prefetch.Lines(unsafe.Pointer(other.best), leaf, unsafe.Add(leaf, slot), unsafe.Pointer(own.best))
	}
}

// PrefetchQueue starts to load what Remove changes: the level of the resting order o, and its neighbours there.
func (b *Book) PrefetchQueue(o *order.Order) {
	n := nodeOf(o)
	const links = unsafe.Offsetof(n.next)
	level, prev, next := unsafe.Pointer(n.level), unsafe.Pointer(cmp.Or(n.prev, n)), unsafe.Pointer(cmp.Or(n.next, n))
	prefetch.Lines(level, level, unsafe.Add(prev, links), unsafe.Add(next, links))
}

// prefetchNode starts to load both cache lines of n.
func prefetchNode(n *node) {
	prefetch.Line(unsafe.Pointer(n))
	prefetch.Line(unsafe.Add(unsafe.Pointer(n), unsafe.Offsetof(n.next)))
}

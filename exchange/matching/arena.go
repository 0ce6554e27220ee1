package matching

import (
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// Orders, levels and pages are allocated in slabs and reused through free lists. So an arena grows to its peak usage
// and never shrinks. The caller bounds it by limiting the open orders.
const (
	slabOrders = 511 // 64 KiB with the head
	slabLevels = 512 // 32 KiB; Go page-aligns allocations of this size and above
	slabPages  = 16
)

// pooled marks the nodes that are in a free list.
var pooled level

// Arena is the memory that the books of one exchange share. A new order takes the node that any book released last, and
// the id bucket next to the previous order's. Both are still in the CPU cache, however many books there are. Only one
// goroutine at a time may use an Arena and its books.
type Arena struct {
	nodes  *node  // linked by next
	levels *level // linked by worse
	pages  *page  // linked by parent
	ids    ids
	slabs  [][]node // all nodes, in use or not
	books  uint64   // how many were made

	levelSlabs [][]level // all levels, for the garbage collector; see nodeSlab
}

// NewArena returns an arena without books.
func NewArena() *Arena {
	return &Arena{ids: ids{table: newTable(idBucketsMin), limit: idBucketsMin / 2}}
}

// Len returns the number of resting orders in all books.
func (a *Arena) Len() int { return a.ids.count }

// Acquire returns a zeroed order from the arena. It belongs to the caller until
// Release. While it rests, only the book's methods may change Side, Price, Volume or
// Remaining.
func (b *Book) Acquire() *order.Order {
	n := b.arena.nodes
	if n == nil {
		n = b.arena.growNodes()
	}
	b.arena.nodes = n.next
	*n = node{}
	n.book = b.number
	return &n.Order
}

// Release returns o to the arena. o must be from Acquire of this book and must not rest.
// Release ignores an order that rests or was released already.
func (b *Book) Release(o *order.Order) {
	n := nodeOf(o)
	if n.level != nil {
		return
	}
	if len(b.icebergs) > 0 {
		delete(b.icebergs, n)
	}
	n.level, n.next, b.arena.nodes = &pooled, b.arena.nodes, n
}

func nodeOf(o *order.Order) *node { return (*node)(unsafe.Pointer(o)) }

// The cast in nodeOf needs the order at the node's start.
var _ = [1]struct{}{}[unsafe.Offsetof(node{}.Order)]

// nodeSlab holds nodes as plain words, so the garbage collector does not follow their links. It would visit every resting
// order in each cycle, and take processors from trading for that long.
//
// That is safe because a node points only to nodes and levels of its arena. The arena keeps them all, and a pointer to
// any node keeps the arena.
type nodeSlab struct {
	arena *Arena
	_     [nodeWords - 1]uintptr // aligns the nodes with cache lines
	words [slabOrders * nodeWords]uintptr
}

const nodeWords = unsafe.Sizeof(node{}) / unsafe.Sizeof(uintptr(0))

func (a *Arena) growNodes() *node {
	slab := (*[slabOrders]node)(unsafe.Pointer(&(&nodeSlab{arena: a}).words))[:]
	for i := range slab {
		slab[i].level = &pooled
		if i+1 < len(slab) {
			slab[i].next = &slab[i+1]
		}
	}
	a.slabs = append(a.slabs, slab)
	return &slab[0]
}

func (a *Arena) level() *level {
	if a.levels == nil {
		slab := make([]level, slabLevels)
		a.levelSlabs = append(a.levelSlabs, slab)
		for i := range slab {
			a.putLevel(&slab[i])
		}
	}
	lv := a.levels
	a.levels = lv.worse
	*lv = level{}
	return lv
}

func (a *Arena) putLevel(lv *level) { lv.worse, a.levels = a.levels, lv }

// page returns an empty index page for the given prefix and shift.
func (a *Arena) page(prefix uint64, shift uint8) *page {
	if a.pages == nil {
		slab := make([]page, slabPages)
		for i := range slab {
			a.putPage(&slab[i])
		}
	}
	pg := a.pages
	a.pages, pg.parent = pg.parent, nil
	pg.prefix, pg.shift = prefix, shift
	return pg
}

// putPage takes back a page whose slots are all empty.
func (a *Arena) putPage(pg *page) { pg.parent, a.pages = a.pages, pg }

package matching

import (
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// Orders, levels and pages are allocated in slabs and reused through free lists. So a
// pool is as large as the maximum that was in use at one time. It never shrinks; the
// caller bounds it by limiting the open orders.
const (
	slabOrders = 512
	slabLevels = 512 // 32 KiB, from which size on Go aligns memory to pages
	slabPages  = 16
)

// pooled marks the nodes that are in a pool.
var pooled level

type pool struct {
	nodes  *node    // linked by next
	slabs  [][]node // all nodes, in use or not
	levels *level   // linked by worse
	pages  *page    // linked by parent
}

// Acquire returns a zeroed order from the book's pool. It belongs to the caller until
// Release. While it rests, only the book's methods may change Side, Price, Volume or
// Remaining.
func (b *Book) Acquire() *order.Order {
	n := b.pool.nodes
	if n == nil {
		n = b.pool.growNodes()
	}
	b.pool.nodes = n.next
	*n = node{}
	return &n.Order
}

// Release returns o to the pool. o must be from Acquire of this book and must not rest.
// Release ignores an order that rests or is in the pool already.
func (b *Book) Release(o *order.Order) {
	n := nodeOf(o)
	if n.level != nil {
		return
	}
	if len(b.icebergs) > 0 {
		delete(b.icebergs, n)
	}
	n.level, n.next, b.pool.nodes = &pooled, b.pool.nodes, n
}

func nodeOf(o *order.Order) *node { return (*node)(unsafe.Pointer(o)) }

// The cast in nodeOf needs the order at the node's start.
var _ = [1]struct{}{}[unsafe.Offsetof(node{}.Order)]

func (p *pool) growNodes() *node {
	slab := make([]node, slabOrders)
	for i := range slab {
		slab[i].level = &pooled
		if i+1 < len(slab) {
			slab[i].next = &slab[i+1]
		}
	}
	p.slabs = append(p.slabs, slab)
	return &slab[0]
}

func (p *pool) level() *level {
	if p.levels == nil {
		slab := make([]level, slabLevels)
		for i := range slab {
			p.putLevel(&slab[i])
		}
	}
	lv := p.levels
	p.levels = lv.worse
	*lv = level{}
	return lv
}

func (p *pool) putLevel(lv *level) { lv.worse, p.levels = p.levels, lv }

// page returns an empty index page for the given prefix and shift.
func (p *pool) page(prefix uint64, shift uint8) *page {
	if p.pages == nil {
		slab := make([]page, slabPages)
		for i := range slab {
			p.putPage(&slab[i])
		}
	}
	pg := p.pages
	p.pages, pg.parent = pg.parent, nil
	pg.prefix, pg.shift = prefix, shift
	return pg
}

// putPage takes back a page whose slots are all empty.
func (p *pool) putPage(pg *page) { pg.parent, p.pages = p.pages, pg }

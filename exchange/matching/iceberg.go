package matching

import (
	"sort"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// SetIceberg makes o an iceberg if i.Display is set. o must be from Acquire, and must not rest. If i.Visible is set, o
// will rest with that part showing, which must be at most Display and Remaining. Otherwise it shows a fresh part.
func (b *Book) SetIceberg(o *order.Order, i order.Iceberg) {
	if i.Display == 0 {
		return
	}
	if b.icebergs == nil {
		b.icebergs, b.hidden = make(map[*node]order.Iceberg), make(map[*level]int64)
	}
	b.icebergs[nodeOf(o)] = i
}

// Iceberg returns the iceberg state of o, which must be from Acquire. It is zero for an ordinary order.
func (b *Book) Iceberg(o *order.Order) order.Iceberg {
	if len(b.icebergs) == 0 {
		return order.Iceberg{}
	}
	return b.icebergs[nodeOf(o)]
}

// Icebergs returns the state of the resting icebergs, by order id; nil if there are none.
func (b *Book) Icebergs() map[uint64]order.Iceberg {
	if len(b.icebergs) == 0 {
		return nil
	}
	all := make(map[uint64]order.Iceberg, len(b.icebergs))
	for n, i := range b.icebergs {
		if n.level != nil {
			all[n.ID] = i
		}
	}
	return all
}

// visible returns the visible lots of a resting order.
func (b *Book) visible(n *node) int64 {
	if n.level.icebergs > 0 {
		if i, is := b.icebergs[n]; is {
			return i.Visible
		}
	}
	return n.Remaining
}

// visibleAt returns the visible lots of a level.
func (b *Book) visibleAt(lv *level) int64 {
	if lv.icebergs == 0 {
		return lv.volume
	}
	return lv.volume - b.hidden[lv]
}

// hide adds n's hidden lots to its level, if n is an iceberg. n has just come to rest.
func (b *Book) hide(n *node) {
	i, is := b.icebergs[n]
	if !is {
		return
	}
	if i.Visible == 0 {
		i.Visible = min(i.Display, n.Remaining)
		b.icebergs[n] = i
	}
	n.level.icebergs++
	b.hidden[n.level] += n.Remaining - i.Visible
}

// unhide undoes hide before n leaves its level.
func (b *Book) unhide(n *node) {
	i, is := b.icebergs[n]
	if !is {
		return
	}
	if n.level.icebergs--; n.level.icebergs == 0 {
		delete(b.hidden, n.level)
	} else {
		b.hidden[n.level] -= n.Remaining - i.Visible
	}
	i.Visible = 0
	b.icebergs[n] = i
}

// resizePart updates the visible part of n, if it is an iceberg, before its Remaining becomes left. volume lots have
// traded, and come off the visible part. When that is used up, the next part appears at the end of the queue. volume is
// 0 in an auction and for an amend: the visible part then stays in place as long as there are hidden lots.
func (b *Book) resizePart(n *node, left, volume int64) {
	i, is := b.icebergs[n]
	if !is {
		return
	}
	before := n.Remaining - i.Visible
	if i.Visible -= volume; i.Visible <= 0 {
		hidden := -i.Visible // lots traded from later parts
		i.Visible = i.Display - hidden%i.Display
		n.level.toEnd(n)
		b.places++
		n.place = b.places
	}
	i.Visible = min(i.Visible, left)
	b.hidden[n.level] += left - i.Visible - before
	b.icebergs[n] = i
}

// toEnd moves n to the end of its level's queue.
func (lv *level) toEnd(n *node) {
	if n.next == nil {
		return
	}
	if n.next.prev = n.prev; n.prev == nil {
		lv.head = n.next
	} else {
		n.prev.next = n.next
	}
	n.prev, n.next = lv.tail, nil
	lv.tail.next, lv.tail = n, n
}

// part is an order in the queue of takeRounds. An ordinary order has a single part.
type part struct {
	*node
	visible, display int64
}

// traded returns how many lots of the order trade in the given number of rounds, which must be at least 1.
func (p *part) traded(rounds int64) int64 {
	hidden := p.Remaining - p.visible
	if rounds-1 > hidden/p.display { // the product below could overflow
		return p.Remaining
	}
	return p.visible + min(hidden, (rounds-1)*p.display)
}

// takeParts fills o at a level that has icebergs and more lots than o needs. Visible parts trade in queue order, and
// each new part joins the end of the queue. So o takes all visible lots before any hidden ones.
//
// Each order gets one Fill, however many of its parts trade. A replay calls Book.Fill for these fills in turn, and must
// end up with the same queue.
func (b *Book) takeParts(lv *level, o *order.Order, fills []Fill) []Fill {
	if o.Remaining >= b.visibleAt(lv) {
		return b.takeRounds(lv, o, fills)
	}
	for o.Remaining > 0 {
		fills = b.takeFrom(lv.head, o, min(b.visible(lv.head), o.Remaining), fills)
	}
	return fills
}

// takeRounds is takeParts for an o that takes all visible lots or more. In each round, o takes one part of each order.
func (b *Book) takeRounds(lv *level, o *order.Order, fills []Fill) []Fill {
	queue := b.parts[:0]
	for n := lv.head; n != nil; n = n.next {
		p := part{n, n.Remaining, n.Remaining}
		if i, is := b.icebergs[n]; is {
			p.visible, p.display = i.Visible, i.Display
		}
		queue = append(queue, p)
	}
	b.parts = queue
	traded := func(rounds int64) (lots int64) {
		for i := range queue {
			lots += queue[i].traded(rounds)
		}
		return lots
	}
	// Count the complete rounds. Each takes at least one lot.
	rounds := int64(sort.Search(int(o.Remaining), func(n int) bool { return traded(int64(n)+1) > o.Remaining }))
	// The last round stops at an order whose part is not fully traded. That order becomes the head of the queue.
	first, left := 0, o.Remaining-traded(rounds)
	for {
		next := queue[first].traded(rounds+1) - queue[first].traded(rounds)
		if next > left {
			break
		}
		left -= next
		first++
	}
	// A reduce-only order counts on its place in the queue, so it must not be booked after the orders behind it.
	for i := range first {
		if p := &queue[i]; p.Offset.Reduces() && p.visible == p.Remaining {
			fills = b.takeFrom(p.node, o, p.Remaining, fills)
		}
	}
	fills = b.takeFrom(queue[first].node, o, queue[first].traded(rounds)+left, fills)
	for i := first + 1; i < len(queue); i++ {
		fills = b.takeFrom(queue[i].node, o, queue[i].traded(rounds), fills)
	}
	for i := range first {
		if queue[i].Remaining > 0 {
			fills = b.takeFrom(queue[i].node, o, queue[i].traded(rounds+1), fills)
		}
	}
	return fills
}

// takeFrom fills o with lots of one resting order.
func (b *Book) takeFrom(n *node, o *order.Order, volume int64, fills []Fill) []Fill {
	o.Remaining -= volume
	b.Fill(&n.Order, volume)
	return append(fills, Fill{Maker: &n.Order, Price: n.Price, Volume: volume, MakerDone: n.Remaining == 0})
}

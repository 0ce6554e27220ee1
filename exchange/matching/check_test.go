package matching

import (
	"fmt"
	"math/bits"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
)

// check reports the first invariant of the book's structures that does not hold.
func (b *Book) check() error {
	for _, side := range []record.Side{record.Buy, record.Sell} {
		if err := b.half(side).check(); err != nil {
			return fmt.Errorf("%v side: %w", side, err)
		}
		if err := b.checkIcebergs(side); err != nil {
			return fmt.Errorf("%v side: %w", side, err)
		}
	}
	if err := b.checkIDs(); err != nil {
		return err
	}
	buy, sell := b.half(record.Buy), b.half(record.Sell)
	if buy.best != nil && sell.best != nil && buy.priceOf(buy.best) >= sell.priceOf(sell.best) {
		return fmt.Errorf("crossed: buy %d, sell %d", buy.priceOf(buy.best), sell.priceOf(sell.best))
	}
	return nil
}

func (b *Book) checkIDs() error {
	x, chained, own := &b.arena.ids, 0, 0
	for _, buckets := range [][]*node{x.table.buckets, x.old.buckets} {
		for i := range buckets {
			for n := buckets[i]; n != nil; n = n.sameBucket {
				if n.level == nil || n.level == &pooled || x.bucket(n.ID) != &buckets[i] {
					return fmt.Errorf("order %d does not belong in bucket %d", n.ID, i)
				}
				if chained++; n.book == b.number {
					own++
				}
			}
		}
	}
	if own != b.Len() || chained != x.count || 2*chained > len(x.table.buckets) {
		return fmt.Errorf("%d orders rest; the table of ids holds %d of them, %d in all, and counts %d in %d buckets", b.Len(), own, chained, x.count, len(x.table.buckets))
	}
	return nil
}

func (b *Book) checkIcebergs(side record.Side) error {
	for lv := b.half(side).best; lv != nil; lv = lv.worse {
		icebergs, hidden := int32(0), int64(0)
		for n := lv.head; n != nil; n = n.next {
			i, is := b.icebergs[n]
			if !is {
				continue
			}
			if i.Visible <= 0 || i.Visible > min(i.Display, n.Remaining) {
				return fmt.Errorf("iceberg %d shows %+v of %d lots", n.ID, i, n.Remaining)
			}
			icebergs++
			hidden += n.Remaining - i.Visible
		}
		if kept, is := b.hidden[lv]; icebergs != lv.icebergs || hidden != kept || is != (icebergs > 0) {
			return fmt.Errorf("rank %d: %d icebergs hide %d lots, the level says %d and %d", lv.rank, icebergs, hidden, lv.icebergs, kept)
		}
	}
	return nil
}

func (h *half) check() error {
	orders, levels := 0, 0
	var better *level
	for lv := h.best; lv != nil; better, lv = lv, lv.worse {
		if lv.better != better || better != nil && better.rank >= lv.rank {
			return fmt.Errorf("rank %d: the list of levels is out of order", lv.rank)
		}
		if err := h.checkLevel(lv); err != nil {
			return fmt.Errorf("rank %d: %w", lv.rank, err)
		}
		orders += int(lv.orders)
		levels++
	}
	if orders != h.orders {
		return fmt.Errorf("%d orders rest, the book counts %d", orders, h.orders)
	}
	indexed, err := checkPage(h.index.root, nil)
	if err != nil {
		return err
	}
	if indexed != levels {
		return fmt.Errorf("the index holds %d levels, the list %d", indexed, levels)
	}
	return nil
}

func (h *half) checkLevel(lv *level) error {
	var prev *node
	orders, volume := int32(0), int64(0)
	for n := lv.head; n != nil; prev, n = n, n.next {
		if n.prev != prev || n.level != lv || h.rankOf(n.Price) != lv.rank {
			return fmt.Errorf("order %d is linked wrongly", n.ID)
		}
		if n.Remaining <= 0 || n.Remaining > n.Volume {
			return fmt.Errorf("order %d rests with %d of %d lots", n.ID, n.Remaining, n.Volume)
		}
		orders++
		volume += n.Remaining
	}
	if orders == 0 || orders != lv.orders || volume != lv.volume || lv.tail != prev {
		return fmt.Errorf("%d orders of %d lots, the level says %d of %d", orders, volume, lv.orders, lv.volume)
	}
	if h.index.find(lv.rank) != lv {
		return fmt.Errorf("the index does not find the level")
	}
	return nil
}

func checkPage(p, parent *page) (levels int, err error) {
	if p == nil {
		return 0, nil
	}
	if p.parent != parent {
		return 0, fmt.Errorf("page %x/%d has the wrong parent", p.prefix, p.shift)
	}
	if p.used == 0 || p.shift > 0 && bits.OnesCount32(p.used) < 2 {
		return 0, fmt.Errorf("page %x/%d has only the slots %b", p.prefix, p.shift, p.used)
	}
	for i, slot := range p.slots {
		if (slot != nil) != (p.used>>i&1 == 1) {
			return 0, fmt.Errorf("page %x/%d: slot %d is %v, bitmap %b", p.prefix, p.shift, i, slot, p.used)
		}
		n, err := checkSlot(p, uint(i), slot)
		if err != nil {
			return 0, err
		}
		levels += n
	}
	return levels, nil
}

func checkSlot(p *page, i uint, slot unsafe.Pointer) (levels int, err error) {
	switch {
	case slot == nil:
		return 0, nil
	case p.shift == 0:
		lv := (*level)(slot)
		if key := keyOf(lv.rank); !p.covers(key) || p.slot(key) != i || lv.leaf != p {
			return 0, fmt.Errorf("page %x: rank %d stands in slot %d", p.prefix, lv.rank, i)
		}
		return 1, nil
	}
	child := (*page)(slot)
	if first := child.firstKey(); !p.covers(first) || p.slot(first) != i || child.shift >= p.shift {
		return 0, fmt.Errorf("page %x/%d stands in slot %d of %x/%d", child.prefix, child.shift, i, p.prefix, p.shift)
	}
	return checkPage(child, p)
}

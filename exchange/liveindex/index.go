// Package liveindex finds the live orders of a book by their ids.
package liveindex

import (
	"math/bits"

	"github.com/countinghouse/countinghouse/exchange/order"
)

// Index finds live orders by id. It is not goroutine-safe. It has open addressing with linear probing, is at
// most half full, and has no tombstones, so that a steady flow of orders neither
// allocates nor slows it down.
//
// Invariant: between an order's home slot and the slot it is in, none is empty.
type Index struct {
	slots []indexSlot // a power of two
	shift uint        // 64 − log2(len(slots))
	count int
}

type indexSlot struct {
	id    uint64 // 0 for an empty slot
	order *order.Order
}

const indexSlotsMin = 1 << 6

// New returns an empty index.
func New() Index {
	return Index{slots: make([]indexSlot, indexSlotsMin), shift: uint(64 - bits.TrailingZeros(indexSlotsMin))}
}

// home keeps each four consecutive ids in one cache line, because orders that arrive together are often looked up
// together.
func (x *Index) home(id uint64) int {
	return int(id>>2*0x9E3779B97F4A7C15>>x.shift)&^3 | int(id&3)
}

// Len returns the number of orders.
func (x *Index) Len() int { return x.count }

// Get returns the order with an id, nil if there is none.
func (x *Index) Get(id uint64) *order.Order {
	mask := len(x.slots) - 1
	for i := x.home(id); x.slots[i].id != 0; i = (i + 1) & mask {
		if x.slots[i].id == id {
			return x.slots[i].order
		}
	}
	return nil
}

// Put adds an order whose id is not in the index.
func (x *Index) Put(o *order.Order) {
	if x.count*2 >= len(x.slots) {
		x.grow()
	}
	x.insert(o)
	x.count++
}

func (x *Index) insert(o *order.Order) {
	mask := len(x.slots) - 1
	i := x.home(o.ID)
	for x.slots[i].id != 0 {
		i = (i + 1) & mask
	}
	x.slots[i] = indexSlot{id: o.ID, order: o}
}

func (x *Index) grow() {
	old := x.slots
	x.slots = make([]indexSlot, 2*len(old))
	x.shift--
	for i := range old {
		if old[i].id != 0 {
			x.insert(old[i].order)
		}
	}
}

// Remove deletes an id, if it is there, and moves later entries up, so that no empty slot separates an
// order from its home slot.
func (x *Index) Remove(id uint64) {
	mask := len(x.slots) - 1
	i := x.home(id)
	for x.slots[i].id != id {
		if x.slots[i].id == 0 {
			return
		}
		i = (i + 1) & mask
	}
	x.count--
	for j := (i + 1) & mask; x.slots[j].id != 0; j = (j + 1) & mask {
		if home := x.home(x.slots[j].id); (j-home)&mask >= (j-i)&mask {
			x.slots[i] = x.slots[j]
			i = j
		}
	}
	x.slots[i] = indexSlot{}
}

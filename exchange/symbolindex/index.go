// Package symbolindex is a fast map keyed by instrument name.
package symbolindex

import (
	"encoding/binary"
	"math/bits"

	"github.com/countinghouse/countinghouse/record"
)

// Index maps names to values. It uses open addressing with linear probing, is at most half full,
// and never removes an entry. Every request searches it; a Go map would cost as much as matching
// does. It is not goroutine-safe.
//
// Invariant: between a name's home slot and the slot it is in, none is empty.
type Index[V any] struct {
	slots []slot[V] // a power of two
	shift uint      // 64 − log2(len(slots))
	count int
}

type slot[V any] struct {
	symbol record.Symbol
	value  *V // nil for an empty slot
}

const slotsMin = 16

// New returns an empty index.
func New[V any]() Index[V] {
	return Index[V]{slots: make([]slot[V], slotsMin), shift: uint(64 - bits.TrailingZeros(slotsMin))}
}

func (x *Index[V]) home(s *record.Symbol) int {
	low, high := binary.LittleEndian.Uint64(s[:8]), binary.LittleEndian.Uint64(s[8:])
	h := (low ^ bits.RotateLeft64(high, 32)) * 0x9E3779B97F4A7C15
	h ^= h >> 32 // names differ in their last letters: bring those to the top as well
	return int(h * 0xBF58476D1CE4E5B9 >> x.shift)
}

// Get returns the value of a name, nil if there is none.
func (x *Index[V]) Get(s record.Symbol) *V {
	mask := len(x.slots) - 1
	for i := x.home(&s); ; i = (i + 1) & mask {
		found := &x.slots[i&mask]
		if found.value == nil || found.symbol == s {
			return found.value
		}
	}
}

// Put adds a name that is not in the index yet. value must not be nil.
func (x *Index[V]) Put(s record.Symbol, value *V) {
	if x.count*2 >= len(x.slots) {
		x.grow()
	}
	x.insert(slot[V]{s, value})
	x.count++
}

func (x *Index[V]) insert(s slot[V]) {
	mask := len(x.slots) - 1
	i := x.home(&s.symbol)
	for x.slots[i].value != nil {
		i = (i + 1) & mask
	}
	x.slots[i] = s
}

func (x *Index[V]) grow() {
	old := x.slots
	x.slots = make([]slot[V], 2*len(old))
	x.shift--
	for _, s := range old {
		if s.value != nil {
			x.insert(s)
		}
	}
}

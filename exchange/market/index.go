package market

import (
	"encoding/binary"
	"math/bits"

	"github.com/countinghouse/countinghouse/record"
)

// Index finds markets by name. It uses open addressing with linear probing, and is at most half full.
// Every request searches it; a Go map would cost as much as matching does. It is not safe for concurrent use.
//
// Invariant: between a name's home slot and the slot it is in, none is empty.
type Index struct {
	slots []slot // a power of two
	shift uint8  // 64 − log2(len(slots))
	count int
}

type slot struct {
	name   name
	market *Market // nil for an empty slot
}

// name is a record.Symbol in two words, which the compiler keeps in registers.
type name struct{ low, high uint64 }

func nameOf(s *record.Symbol) name {
	return name{binary.LittleEndian.Uint64(s[:8]), binary.LittleEndian.Uint64(s[8:])}
}

const slotsMin = 16

// NewIndex returns an empty index.
func NewIndex() Index {
	return Index{slots: make([]slot, slotsMin), shift: uint8(64 - bits.TrailingZeros(slotsMin))}
}

func (x *Index) home(n name) int {
	h := (n.low ^ bits.RotateLeft64(n.high, 32)) * 0x9E3779B97F4A7C15
	h ^= h >> 32 // names differ in their last letters: bring those to the top as well
	return int(h * 0xBF58476D1CE4E5B9 >> (x.shift & 63))
}

// Get returns the market with a name, or nil.
func (x *Index) Get(s *record.Symbol) *Market {
	n := nameOf(s)
	for i := x.home(n); ; i = (i + 1) & (len(x.slots) - 1) {
		if found := &x.slots[i]; found.name == n || found.market == nil {
			return found.market
		}
	}
}

// Put adds a market whose name is not in the index yet.
func (x *Index) Put(m *Market) {
	if x.count*2 >= len(x.slots) {
		x.grow()
	}
	x.insert(slot{nameOf(&m.Terms.Symbol), m})
	x.count++
}

// Remove removes a market that is in the index.
func (x *Index) Remove(m *Market) {
	// The names after it may have passed its slot, so they are inserted again.
	for i := x.home(nameOf(&m.Terms.Symbol)); x.slots[i].market != nil; i = (i + 1) & (len(x.slots) - 1) {
		s := x.slots[i]
		if x.slots[i] = (slot{}); s.market != m {
			x.insert(s)
		}
	}
	x.count--
}

func (x *Index) insert(s slot) {
	i := x.home(s.name)
	for x.slots[i].market != nil {
		i = (i + 1) & (len(x.slots) - 1)
	}
	x.slots[i] = s
}

func (x *Index) grow() {
	old := x.slots
	x.slots = make([]slot, 2*len(old))
	x.shift--
	for _, s := range old {
		if s.market != nil {
			x.insert(s)
		}
	}
}

package sstable

import "github.com/countinghouse/countinghouse/record"

const (
	filterProbes    = 8
	filterBitsPerID = 20
)

// probe returns the position of the i-th bit for hash in a filter of rows bits.
func probe(hash uint64, i, rows uint32) uint32 {
	return uint32(uint64(uint32(hash>>32)+i*(uint32(hash)|1)) * uint64(rows) >> 32)
}

// Bloom is an in-memory Bloom filter over ids. Add must not run concurrently with other
// calls.
type Bloom struct {
	bits []uint64
}

// NewBloom returns a filter for up to ids distinct ids.
func NewBloom(ids int) *Bloom {
	return &Bloom{bits: make([]uint64, max(1, (ids*filterBitsPerID+63)/64))}
}

// Add adds id to the filter.
func (b *Bloom) Add(id record.ID) {
	hash, n := hashID(id), uint32(len(b.bits)*64)
	for i := range uint32(filterProbes) {
		bit := probe(hash, i, n)
		b.bits[bit/64] |= 1 << (bit % 64)
	}
}

// Has reports whether id may be in the filter; false is certain.
func (b *Bloom) Has(id record.ID) bool {
	hash, n := hashID(id), uint32(len(b.bits)*64)
	for i := range uint32(filterProbes) {
		if bit := probe(hash, i, n); b.bits[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return true
}

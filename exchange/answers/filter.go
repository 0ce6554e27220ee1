package answers

import "github.com/countinghouse/countinghouse/exchange/internal/cow"

// FilterBlocks is the size of the filter of forgotten ids: 16 MiB.
const FilterBlocks = 1 << 18

// Block is a cache line of the filter. An id sets one bit in each word of one block.
type Block [8]uint64

// filter is a Bloom filter of account indexes and ids. It has no blocks before its first id.
type filter struct{ cow.Array[Block] }

func (f *filter) add(i uint32, id uint64) {
	f.Extend(FilterBlocks)
	at, bits := place(i, id)
	block := f.Edit(at)
	for n := range block {
		block[n] |= 1 << (bits >> (6 * n) & 63)
	}
}

// mayHold returns false only for an id that was never added. A filter without blocks rules nothing out.
func (f *filter) mayHold(i uint32, id uint64) bool {
	if f.Len() == 0 {
		return true
	}
	at, bits := place(i, id)
	for n, word := range f.Get(at) {
		if word&(1<<(bits>>(6*n)&63)) == 0 {
			return false
		}
	}
	return true
}

// place returns an id's block, and six bits for each word. Checkpoints hold the filter, so it must not change.
func place(i uint32, id uint64) (block uint32, bits uint64) {
	h := mix(mix(id) + uint64(i))
	return uint32(h % FilterBlocks), mix(h)
}

// mix is the finalizer of SplitMix64.
func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xBF58476D1CE4E5B9
	h = (h ^ h>>27) * 0x94D049BB133111EB
	return h ^ h>>31
}

package wire

import "strings"

// A value that is kept keeps its whole block alive, so blocks are small. They begin smaller still, for a lone message.
const (
	blockValuesMax               = 64
	blockBytesMin, blockBytesMax = 128, 2048
	largeBlockBytesMax           = 32 << 10
)

// reusedValuesMax bounds the block that a slab keeps for reuse.
const reusedValuesMax = 1 << 13

// Slab allocates values in blocks. The zero value is ready.
type Slab[T any] struct {
	block []T // the newest
	used  int // values of block
	taken int // values of all blocks, since the last Reuse
}

// New returns a zero value.
func (s *Slab[T]) New() *T { return &s.Make(1)[0] }

// Make returns n zero values, without spare capacity.
func (s *Slab[T]) Make(n int) []T {
	if n > len(s.block)-s.used {
		s.block, s.used = make([]T, max(n, min(4*len(s.block), blockValuesMax))), 0
	}
	s.used += n
	s.taken += n
	return s.block[s.used-n : s.used : s.used]
}

// Expect makes the next n values come from one block.
func (s *Slab[T]) Expect(n int) {
	if n > len(s.block)-s.used {
		s.block, s.used = make([]T, n), 0
	}
}

// Put returns a copy of v.
func (s *Slab[T]) Put(v T) *T {
	own := s.New()
	*own = v
	return own
}

// Reuse takes all values back, so that as many again need no allocation. Nobody may hold one.
func (s *Slab[T]) Reuse() {
	switch {
	case s.taken > reusedValuesMax:
		s.block = nil
	case s.taken > len(s.block):
		s.block = make([]T, min(s.taken+s.taken/4, reusedValuesMax))
	default:
		clear(s.block[:s.used])
	}
	s.used, s.taken = 0, 0
}

// Append is the built-in append, but takes short lists from the slab.
func (s *Slab[T]) Append(list []T, v T) []T {
	if len(list) == cap(list) && 4*len(list) <= blockValuesMax {
		list = append(s.Make(max(1, 4*len(list)))[:0], list...)
	}
	return append(list, v)
}

// Texts allocates strings and byte strings in blocks. The zero value is ready, and must not be copied after use.
type Texts struct {
	Large bool // lets blocks grow further, for values that are dropped together

	block strings.Builder
	free  []byte
	size  int // of the block that ends in free
}

// after returns the size of the block that follows one of the given size.
func (t *Texts) after(size int) int {
	if t.Large {
		return min(4*size, largeBlockBytesMax)
	}
	return min(4*size, blockBytesMax)
}

// Expect makes strings of n bytes in all come from one block.
func (t *Texts) Expect(n int) {
	if n > t.block.Cap()-t.block.Len() {
		t.block.Reset()
		t.block.Grow(n)
	}
}

// String returns a copy of b.
func (t *Texts) String(b []byte) string {
	if len(b) > t.block.Cap()-t.block.Len() {
		size := max(len(b), blockBytesMin, t.after(t.block.Cap()))
		t.block.Reset()
		t.block.Grow(size)
	}
	from := t.block.Len()
	t.block.Write(b)
	return t.block.String()[from:]
}

// Bytes returns a copy of b, without spare capacity.
func (t *Texts) Bytes(b []byte) []byte {
	if len(b) > len(t.free) {
		t.size = max(len(b), blockBytesMax, t.after(t.size))
		t.free = make([]byte, t.size)
	}
	n := copy(t.free, b)
	own := t.free[:n:n]
	t.free = t.free[n:]
	return own
}

package wire

import "strings"

// A value that is kept keeps its whole block alive, so blocks are small. They begin smaller still, for a lone message.
const (
	blockValuesMax               = 64
	blockBytesMin, blockBytesMax = 128, 2048
)

// Slab allocates values in blocks. The zero value is ready.
type Slab[T any] struct {
	free []T
	size int // of the last block
}

// New returns a zero value.
func (s *Slab[T]) New() *T { return &s.Make(1)[0] }

// Make returns n zero values, without spare capacity.
func (s *Slab[T]) Make(n int) []T {
	if n > len(s.free) {
		s.size = max(n, min(4*s.size, blockValuesMax))
		s.free = make([]T, s.size)
	}
	values := s.free[:n:n]
	s.free = s.free[n:]
	return values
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
	block strings.Builder
	free  []byte
}

// String returns a copy of b.
func (t *Texts) String(b []byte) string {
	if len(b) > t.block.Cap()-t.block.Len() {
		size := max(len(b), blockBytesMin, min(4*t.block.Cap(), blockBytesMax))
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
		t.free = make([]byte, max(len(b), blockBytesMax))
	}
	n := copy(t.free, b)
	own := t.free[:n:n]
	t.free = t.free[n:]
	return own
}

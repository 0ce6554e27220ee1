package store

import (
	"iter"
	"maps"
)

// layered is a map to which a copy can add a few entries, without copying the many that it has. The zero value is empty.
type layered[K comparable] struct{ base, added map[K]*instrument }

func newLayered[K comparable](size int) layered[K] {
	return layered[K]{base: make(map[K]*instrument, size)}
}

// get returns nil for a missing key.
func (l layered[K]) get(key K) *instrument {
	if in := l.base[key]; in != nil {
		return in
	}
	return l.added[key]
}

// extended returns a copy whose field added may be written.
func (l layered[K]) extended() layered[K] {
	added := make(map[K]*instrument, len(l.added)+1)
	maps.Copy(added, l.added)
	return layered[K]{l.base, added}
}

func (l layered[K]) len() int { return len(l.base) + len(l.added) }

func (l layered[K]) all() iter.Seq2[K, *instrument] {
	return func(yield func(K, *instrument) bool) {
		for _, layer := range [...]map[K]*instrument{l.base, l.added} {
			for key, in := range layer {
				if !yield(key, in) {
					return
				}
			}
		}
	}
}

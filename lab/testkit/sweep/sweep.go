// Package sweep lets a test that repeats a scenario for many cases, such as every fault point, try a seeded sample of
// them under -short. `make test` and `make test-ci` run the sample, and `make test-all` every case.
package sweep

import (
	"hash/fnv"
	"iter"
	"math/rand/v2"
	"os"
	"testing"
)

// seedVariable is the environment variable that selects another sample. Any text will do.
const seedVariable = "SWEEP_SEED"

// Sample says which cases a test tries. It is safe for concurrent use.
type Sample struct {
	stride int
	seed   uint64
}

// OneIn returns a sample with one of each n consecutive cases under -short, and otherwise with all.
func OneIn(t *testing.T, n int) Sample {
	t.Helper()
	if !testing.Short() {
		return Sample{stride: 1}
	}
	t.Logf("trying one case in %d, with %s=%s", n, seedVariable, os.Getenv(seedVariable))
	return sampleFor(t.Name(), n)
}

func sampleFor(name string, n int) Sample {
	h := fnv.New64a()
	h.Write([]byte(os.Getenv(seedVariable) + name))
	return Sample{stride: n, seed: h.Sum64()}
}

// Chooses is true for one of about n names, and for others with another seed.
func Chooses(name string, n int) bool { return sampleFor(name, n).Has(0) }

// Full reports whether the sample has all cases, for assertions about the sweep as a whole.
func (s Sample) Full() bool { return s.stride == 1 }

// Has reports whether case i is in the sample. i must not be negative.
func (s Sample) Has(i int) bool {
	return rand.New(rand.NewPCG(s.seed, uint64(i/s.stride))).IntN(s.stride) == i%s.stride
}

// From yields the sample's cases from first on, until the caller stops.
func (s Sample) From(first int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; ; i++ {
			if s.Has(i) && !yield(first+i) {
				return
			}
		}
	}
}

// Below yields the sample's cases of 0 to n-1. If n is positive, it yields at least one.
func (s Sample) Below(n int) iter.Seq[int] {
	s.stride = max(1, min(s.stride, n))
	return func(yield func(int) bool) {
		for i := range s.From(0) {
			if i >= n || !yield(i) {
				return
			}
		}
	}
}

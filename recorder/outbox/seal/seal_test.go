package seal

import (
	"sync/atomic"
	"testing"
)

func TestReleaseStores(t *testing.T) {
	var p [3]atomic.Uint64
	Release(&p[1], 42, 0, 0)
	Release(&p[1], 43, ^uintptr(0)>>1, 16) // not a valid address
	if p[0].Load() != 0 || p[1].Load() != 43 || p[2].Load() != 0 {
		t.Errorf("%d %d %d", p[0].Load(), p[1].Load(), p[2].Load())
	}
}

package main

import "testing"

func TestGarbageFillsTheHeapOnlyUpToItsAim(t *testing.T) {
	for live, want := range map[int64]int{0: 100, heapBytesAim / 2: 100, heapBytesAim * 5 / 8: 60, heapBytesAim: 40, 1 << 40: 40} {
		if got := garbagePercent(live); got != want {
			t.Errorf("%d live bytes allow %d %%, want %d", live, got, want)
		}
	}
}

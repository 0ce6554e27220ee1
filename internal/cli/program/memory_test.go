package program

import (
	"math"
	"testing"
)

func TestMemoryShare(t *testing.T) {
	for percent, want := range map[string]int64{"85": 850, "": 1000, "0": 1000, "200": 1000, "most": 1000} {
		if got := memoryShare(1000, percent); got != want {
			t.Errorf("%q: %d, want %d", percent, got, want)
		}
	}
	if got := memoryShare(math.MaxInt64, "85"); got != math.MaxInt64 {
		t.Errorf("without a limit: %d", got)
	}
}

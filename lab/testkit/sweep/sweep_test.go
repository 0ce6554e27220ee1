package sweep

import (
	"slices"
	"testing"
)

func TestFullSampleHasEveryCase(t *testing.T) {
	s := Sample{stride: 1}
	if got := slices.Collect(s.Below(4)); !slices.Equal(got, []int{0, 1, 2, 3}) || !s.Full() {
		t.Error(got)
	}
}

func TestSamplesAreSpreadAndSeeded(t *testing.T) {
	tried := map[int]bool{}
	for seed := range uint64(100) {
		s := Sample{stride: 5, seed: seed}
		got := slices.Collect(s.Below(50))
		for i, c := range got {
			if tried[c] = true; c/5 != i {
				t.Fatalf("seed %d: %v", seed, got)
			}
		}
		if len(got) != 10 || !slices.Equal(got, slices.Collect(s.Below(50))) || len(slices.Collect(s.Below(2))) != 1 {
			t.Fatalf("seed %d: %v", seed, got)
		}
	}
	if len(tried) != 50 {
		t.Errorf("all seeds together try only %d cases", len(tried))
	}
}

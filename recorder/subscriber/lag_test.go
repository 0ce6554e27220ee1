package subscriber

import (
	"testing"
	"time"
)

// The age of a lag is bounded by what the sender has seen, whatever the times of the records are.
func TestALagIsNoOlderThanItsPublication(t *testing.T) {
	var s senderStats
	for second, step := range []struct {
		cursor, published uint64
		floor             int64 // the second, or -1 for none
	}{{0, 10, -1}, {5, 20, -1}, {10, 30, 0}, {29, 40, 0}, {35, 40, 2}, {40, 40, 4}, {40, 41, 5}, {40, 50, 5}} {
		got := s.publishedAfter(time.Unix(int64(second), 0), step.cursor, step.published)
		if got.IsZero() != (step.floor < 0) || step.floor >= 0 && got.Unix() != step.floor {
			t.Errorf("second %d: %v, want second %d", second, got, step.floor)
		}
	}
}

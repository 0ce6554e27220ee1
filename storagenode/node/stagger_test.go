package node

import (
	"fmt"
	"testing"
)

func TestMembersDoTheirUpkeepAtDifferentSizes(t *testing.T) {
	for first := range 50 {
		for later := first + 1; later < first+5; later++ {
			a, b := stagger(1000, fmt.Sprint("futures-", first)), stagger(1000, fmt.Sprint("futures-", later))
			if min(a, b) < 750 || max(a, b) > 1000 || max(a, b)-min(a, b) < 30 {
				t.Errorf("members %d and %d: %d and %d", first, later, a, b)
			}
		}
	}
}

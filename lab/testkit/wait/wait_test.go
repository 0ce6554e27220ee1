package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHoldsEndsSoonAfterTheConditionOrTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = time.Minute
		for _, comes := range []time.Duration{0, 3 * time.Millisecond, time.Second, limit, time.Hour} {
			began := time.Now()
			held := Holds(limit, func() bool { return time.Since(began) >= comes })
			if late := time.Since(began) - min(comes, limit); held != (comes <= limit) || late < 0 || late > conditionPauseMax {
				t.Errorf("a condition that comes after %s: %t, and %s late", comes, held, late)
			}
		}
	})
}

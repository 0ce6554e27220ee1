package journal

import (
	"testing"
	"time"
)

func TestAFlightFollowsTheDistanceAndNotAStall(t *testing.T) {
	f := &flight{window: 8, spacing: defaultSpacing}
	f.add(&message{frames: 1})
	for _, step := range []struct {
		name    string
		commits int
		took    time.Duration
		several bool
	}{
		{"a near leader", 200, time.Millisecond, false},
		{"a stall", 1, 3 * time.Second, false},
		{"near as before", 200, time.Millisecond, false},
		{"a second with a far leader", 26, 40 * time.Millisecond, true},
		{"near again", 1, time.Millisecond, false},
	} {
		for range step.commits {
			f.timed(step.took)
		}
		if _, several := f.next(); several != step.several {
			t.Errorf("%s: several messages in flight: %t", step.name, several)
		}
	}
}

package wallclock

import (
	"testing"
	"time"
)

// The clock stays between two readings of the system's clock taken around it.
func TestFastTellsTheSystemsTime(t *testing.T) {
	c := fast{guard: process}
	c.now()
	first := c.read
	const slack = int64(time.Microsecond) // the two clocks run at different rates while one is adjusted
	for end := time.Now().Add(5 * fastFor); time.Now().Before(end); {
		before := time.Now().UnixNano()
		now := c.now()
		after := time.Now().UnixNano()
		if now < before-slack || now > after+slack {
			t.Fatalf("%d is not between %d and %d", now, before, after)
		}
	}
	c.now() // the first reading is older than fastFor, however long the test was held up
	if !c.read.After(first) {
		t.Errorf("the last reading is from %v, the first one", c.read)
	}
}

func TestFastDoesNotFollowAJump(t *testing.T) {
	m := newMachine()
	c := fast{guard: m.guard}
	m.pass(day)
	m.wrong = year
	if got := time.Unix(0, c.now()); !got.Equal(m.truth()) {
		t.Errorf("the time is %v, not %v", got, m.truth())
	}
}

package history

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesBetweenReadsPastAMissingRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Follower
		var seconds []int
		for second := range 1000 {
			if f.readsPast(7) {
				seconds = append(seconds, second)
			}
			time.Sleep(time.Second)
		}
		if want := []int{0, 5, 15, 35, 75, 155, 315, 615, 915}; !slices.Equal(seconds, want) {
			t.Errorf("read past it after %v seconds, want %v", seconds, want)
		}
		f.LookAgain()
		if first, second := f.readsPast(7), f.readsPast(7); !first || second {
			t.Errorf("after LookAgain: %t, then %t; want one read", first, second)
		}
		if !f.readsPast(8) {
			t.Error("another missing record waits for the pause of the previous one")
		}
	})
}

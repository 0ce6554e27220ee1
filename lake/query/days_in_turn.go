package query

import (
	"slices"

	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
)

// inTurn takes another engine's days, sorted by date, and discounts the settlements that came out of turn. A corrected price
// or a mistyped date would otherwise give its day all the days in between.
func inTurn(days []settledDay) []settledDay {
	usual := usualDelay(days)
	isOdder := func(a, b settledDay) bool { return magnitude(a.delay()-usual) >= magnitude(b.delay()-usual) }
	var kept []settledDay
	cameBeforeKept := func(d settledDay) bool { return len(kept) > 0 && d.firstAt < kept[len(kept)-1].firstAt }
	for _, d := range days {
		for cameBeforeKept(d) && isOdder(kept[len(kept)-1], d) {
			kept = kept[:len(kept)-1]
		}
		if !cameBeforeKept(d) {
			kept = append(kept, d)
		}
	}
	for i := range len(kept) - 1 {
		if wasRestated := kept[i].ends > kept[i+1].firstAt; wasRestated {
			kept[i].ends = kept[i].firstAt
		}
	}
	return kept
}

// delay returns how many days after its date a day was first settled.
func (d settledDay) delay() int64 { return clock.Date(d.firstAt) - d.date }

// usualDelay returns the median delay, which is far from 0 in a simulation. A 0 is added to decide between two days.
func usualDelay(days []settledDay) int64 {
	delays := []int64{0}
	for _, d := range days {
		delays = append(delays, d.delay())
	}
	slices.Sort(delays)
	return delays[len(delays)/2]
}

package query

import (
	"slices"
	"testing"
	"time"
)

func TestASettlementOutOfTurnLeavesOtherDaysAlone(t *testing.T) {
	// One settlement comes each evening from day 1000 on. want has the trading days of those days' noons.
	for name, c := range map[string]struct{ dates, want []int64 }{
		"in turn":           {[]int64{1000, 1001, 1002}, []int64{1000, 1001, 1002}},
		"a year too early":  {[]int64{1000, 636}, []int64{1000}},
		"a year too late":   {[]int64{1000, 1366, 1002}, []int64{1000, 1002, 1002}},
		"a corrected price": {[]int64{1000, 1001, 1002, 1000, 1004}, []int64{1000, 1001, 1002, 1004, 1004}},
		"a late one":        {[]int64{1000, 1001, 999, 1003}, []int64{1000, 1001, 1003, 1003}},
		"a simulation":      {[]int64{10, 11, 377, 13, 14}, []int64{10, 11, 13, 13, 14}},
	} {
		at := func(day, hour int) int64 { return int64(24*(1000+day)+hour) * time.Hour.Microseconds() }
		k := newFacts()
		k.foreign = true
		for i, date := range c.dates {
			k.addDay(settledDay{date: date, firstAt: at(i, 18), ends: at(i, 18)}, true)
		}
		var got []int64
		for i := range c.want {
			got = append(got, k.settledThrough(0).dayAt(at(i, 12)))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

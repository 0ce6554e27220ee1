package clock

import (
	"testing"
	"time"
)

const hour = Day / 24

func clockAt(t *testing.T, name, moment string) (*Clock, int64) {
	t.Helper()
	zone, err := Zone(name)
	if err != nil {
		t.Fatal(err)
	}
	at, err := time.Parse("2006-01-02 15:04Z07", moment)
	if err != nil {
		t.Fatal(err)
	}
	return &Clock{Zone: zone}, at.UnixMicro()
}

func TestBarStart(t *testing.T) {
	for _, c := range []struct {
		zone, at, want string
		period         Period
	}{
		{"Asia/Kolkata", "2025-01-06 10:10Z", "2025-01-06 09:30Z", Period{Micros: hour}},
		{"GMT+05:30", "2025-01-06 10:10Z", "2025-01-05 18:30Z", Period{Micros: Day}},
		{"UTC", "1969-12-31 10:10Z", "1969-12-29 00:00Z", Period{Micros: 7 * Day}},
		{"America/New_York", "2025-11-02 23:30-05", "2025-11-02 00:00-04", Period{Micros: Day}},
		{"America/New_York", "2025-11-02 01:30-05", "2025-11-02 01:00-05", Period{Micros: hour}},
		{"America/New_York", "2025-03-20 12:00-04", "2025-01-01 00:00-05", Period{Months: 3}},
		{"America/Havana", "2025-03-09 12:00-04", "2025-03-09 01:00-04", Period{Micros: Day}}, // no midnight
		{"America/Havana", "2025-11-02 12:00-05", "2025-11-02 00:00-04", Period{Micros: Day}}, // two midnights
	} {
		clock, at := clockAt(t, c.zone, c.at)
		if _, want := clockAt(t, c.zone, c.want); clock.BarStart(at, c.period) != want {
			t.Errorf("%+v: %v", c, time.UnixMicro(clock.BarStart(at, c.period)).In(clock.Zone))
		}
	}
}

func TestTradingDay(t *testing.T) {
	for _, c := range []struct {
		at, want string
		starts   int64
		weekends bool
	}{
		{"2025-01-06 20:59+08", "2025-01-06", 21 * hour, false},
		{"2025-01-06 21:00+08", "2025-01-07", 21 * hour, false},
		{"2025-01-11 01:00+08", "2025-01-13", 21 * hour, false},
		{"2025-01-11 01:00+08", "2025-01-11", 21 * hour, true},
		{"2025-01-07 05:00+08", "2025-01-06", 6 * hour, false},
	} {
		clock, at := clockAt(t, "Asia/Shanghai", c.at)
		if got := time.UnixMicro(clock.TradingDay(at, c.starts, c.weekends) * Day).UTC().Format(time.DateOnly); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// Files are skipped by the results for their first and last time, which must hold while the clock is changed.
func TestNothingFalls(t *testing.T) {
	const step = hour / 6
	for _, from := range []string{"2025-03-08 12:00Z", "2025-11-01 12:00Z"} {
		c, first := clockAt(t, "America/New_York", from)
		for at := first; at < first+2*Day; at += step {
			for _, micros := range []int64{7 * 60e6, hour, 2 * hour, 4 * hour, Day} {
				if p := (Period{Micros: micros}); c.BarStart(at, p) > min(at, c.BarStart(at+step, p)) {
					t.Fatalf("bars of %+v fall at %d", p, at)
				}
			}
			if c.TradingDay(at, 9*step, true) > c.TradingDay(at+step, 9*step, true) {
				t.Fatalf("the trading day falls at %d", at)
			}
			if low, high := c.WallRange(at-step, at+step); c.Wall(at) < low || c.Wall(at) > high {
				t.Fatalf("the clock leaves its range at %d", at)
			}
		}
	}
}

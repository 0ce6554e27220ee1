package server

import (
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/phases"
	"github.com/countinghouse/countinghouse/record"
)

func TestSettlementsAreCheckedAgainstTheClock(t *testing.T) {
	thursday := time.Date(2025, 1, 2, 16, 0, 0, 0, time.UTC).UnixNano()
	f := startWith(t, Options{}, func(c *exchange.Config) { c.Clock = func() int64 { return thursday } })
	for _, c := range []struct {
		day     uint32
		unusual bool
		says    string
	}{
		{20620102, false, "in the future"}, {20250103, false, "in the future"}, {20250102, false, ""}, {20250120, false, "in the future"},
		{20250103, false, ""}, {20250106, false, ""}, // as a simulator steps
		{20250108, false, "in the future"}, {20620102, true, ""}, {20620102, true, "settled last: 20620102"}, {20250102, false, "set unusual"},
	} {
		_, err := f.ctl.Settle(t.Context(), &pb.SettleRequest{Day: c.day, Unusual: c.unusual, Prices: map[string]string{"IF2501": middle, "IC2501": "5800.0", "IH2501": "2662.8"}})
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestTheDueDayIsOverEverywhere(t *testing.T) {
	calendars := phases.Calendars{}
	for name, zone := range map[string]string{"A": "Asia/Shanghai", "B": "UTC"} {
		c, err := (&calendar.File{TimeZone: zone, Sessions: []calendar.Session{{Continuous: "21:00-02:30", Night: true}, {Continuous: "09:00-15:00"}}}).Calendar()
		if err != nil {
			t.Fatal(err)
		}
		calendars[record.MustSymbol(name)] = c
	}
	for hour, want := range map[int]uint32{14: 20250101, 15: 20250102, 22: 20250102, 27: 20250102, 39: 20250103, 90: 20250103} {
		if day := dueDay(calendars, time.Date(2025, 1, 2, hour, 0, 0, 0, time.UTC).UnixNano()); day != want {
			t.Errorf("at hour %d: %d, want %d", hour, day, want)
		}
	}
}

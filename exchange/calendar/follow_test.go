package calendar

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// Phases follow each other without a gap, also where a day has no midnight because the clocks change then.
func TestPhasesFollowEachOther(t *testing.T) {
	long.Scenario(t)
	for _, zone := range []string{"Asia/Shanghai", "Africa/Cairo", "America/Santiago", "America/New_York", "Asia/Beirut", "America/Havana"} {
		file := File{TimeZone: zone, Sessions: []Session{{Continuous: "21:00-02:30", Night: true}, {Auction: "08:55-08:59", Match: "09:00"}, {Continuous: "09:00-15:00"}}}
		c, err := file.Calendar()
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(1, 2))
		for range 3000 {
			now := time.Date(2025, 1, 1, 0, 0, int(r.Int64N(365*24*3600)), 0, time.UTC)
			p := c.At(now.UnixNano())
			if then := c.At(p.Ends); p.Ends <= now.UnixNano() || then.Now != p.Next || c.At(p.Ends-1) != p {
				t.Fatalf("%s: %+v at %s, and at its end %+v", zone, p, now, then)
			}
			local := now.In(c.zone)
			minute, weekend := local.Hour()*60+local.Minute(), local.Weekday() == time.Saturday || local.Weekday() == time.Sunday
			if day := minute >= 9*60 && minute < 15*60 && !weekend; day && p.Now != record.Continuous {
				t.Fatalf("%s: %s at %s", zone, p.Now, local)
			}
		}
	}
}

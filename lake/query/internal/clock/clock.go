// Package clock divides time into bars and trading days by the wall clock of a time zone. Times are microseconds since
// 1970, and dates are days since 1970.
package clock

import (
	"fmt"
	"math"
	"path"
	"sync"
	"time"
	_ "time/tzdata" // machines and images may have no time zones
)

// Day is the number of microseconds in 24 hours.
const Day = int64(24 * time.Hour / time.Microsecond)

var zones sync.Map // by name; only valid names are kept

// Zone returns the time zone with an IANA name, or with a name such as GMT+05:30, which is ahead of UTC.
func Zone(name string) (*time.Location, error) {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone, err := time.LoadLocation(name)
	if t, notFixed := time.Parse("GMT-07:00", name); notFixed == nil {
		_, seconds := t.Zone()
		zone, err = time.FixedZone(name, seconds), nil
	}
	if err != nil || name == "Local" || name != path.Clean(name) {
		return nil, fmt.Errorf("%q is no time zone: use such as 'Asia/Shanghai' or 'UTC'", name)
	}
	zones.Store(name, zone)
	return zone, nil
}

// Clock is the wall clock of a time zone. It is not goroutine-safe.
type Clock struct {
	Zone *time.Location

	offset, from, to int64 // the offset that was looked up last applies from from until to
	truncated        truncation
}

// Wall returns what the clock shows at a time.
func (c *Clock) Wall(t int64) int64 {
	if t < c.from || t >= c.to {
		local := time.UnixMicro(t).In(c.Zone)
		_, seconds := local.Zone()
		c.offset, c.from, c.to = int64(seconds)*1e6, math.MinInt64, math.MaxInt64
		from, to := local.ZoneBounds()
		if !from.IsZero() {
			c.from = from.UnixMicro()
		}
		if !to.IsZero() {
			c.to = to.UnixMicro()
		}
	}
	return t + c.offset
}

// Instant returns the time at which the clock shows a reading. As in PostgreSQL, it is the later of two, and a skipped
// reading counts from before the change.
func (c *Clock) Instant(wall int64) int64 {
	c.Wall(wall - Day)
	before, change := wall-c.offset, c.to
	if change > wall+Day {
		return before
	}
	c.Wall(change)
	if after := wall - c.offset; after >= change {
		return after
	}
	return before
}

// WallRange returns bounds of what the clock shows between two times. It may be set back between them.
func (c *Clock) WallRange(first, last int64) (low, high int64) { return c.Range(first, last, c.Wall) }

// Range returns bounds of a function between two times. The function may fall only when the clock is changed.
func (c *Clock) Range(first, last int64, f func(int64) int64) (low, high int64) {
	low, high = f(first), f(last)
	for c.Wall(last); c.from > first; {
		change := c.from
		low, high = min(low, f(change)), max(high, f(change-1))
		c.Wall(change - 1)
	}
	return low, high
}

// Date returns the date of a reading of the clock.
func Date(wall int64) int64 { return floor(wall, Day) / Day }

func floor(n, step int64) int64 {
	rest := n % step
	if rest < 0 {
		rest += step
	}
	return n - rest
}

// Period is the length of a bar. One field is above zero, and the other is zero.
type Period struct{ Months, Micros int64 }

// As in DuckDB's time_bucket, months count from January 2000, and other periods from its first Monday.
const (
	firstYear   = 2000
	firstMonday = 10959
)

func (p Period) start(wall int64) int64 {
	if p.Months == 0 {
		return floor(wall-firstMonday*Day, p.Micros) + firstMonday*Day
	}
	year, month, _ := time.UnixMicro(wall).UTC().Date()
	months := floor(int64(year-firstYear)*12+int64(month-1), p.Months)
	return time.Date(firstYear, time.Month(months+1), 1, 0, 0, 0, 0, time.UTC).UnixMicro()
}

// BarStart returns when the bar began that holds a time. It never falls as t rises. When the clock is set back, the
// repeated hour has bars of its own, and that day has 25 hours.
func (c *Clock) BarStart(t int64, p Period) int64 {
	wall := p.start(c.Wall(t))
	start, change := wall-c.offset, c.from
	if start > change || start == change && p.Months == 0 && p.Micros < Day {
		return start
	}
	if p.start(c.Wall(change-1)) < wall { // the clock jumped into this bar
		return change
	}
	return c.BarStart(change-1, p)
}

// TradingDay returns the trading day at a time, if days start so many microseconds after midnight. A day that starts at
// noon or later has the next date. Unless weekends are trading days, they belong to Monday. It never falls as t rises.
func (c *Clock) TradingDay(t, starts int64, weekends bool) int64 {
	wall := c.Wall(t)
	if t < c.from+Day { // a day that has begun stays when the clock is set back
		wall = max(wall, c.Wall(c.from-1))
	}
	date := Date(wall - starts)
	if starts >= Day/2 {
		date++
	}
	if monday := floor(date-firstMonday, 7) + firstMonday; !weekends && date-monday >= 5 {
		return monday + 7
	}
	return date
}

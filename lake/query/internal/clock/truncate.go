package clock

import (
	"math"
	"strings"
)

// Hour is the Period of that length.
var Hour = Period{Micros: Day / 24}

// units has the periods by the names that DuckDB's date_trunc knows.
var units = func() map[string]Period {
	byName := make(map[string]Period)
	for names, p := range map[string]Period{
		"microsecond microseconds us usec usecs usecond useconds": {Micros: 1},
		"millisecond milliseconds ms msec msecs msecond mseconds": {Micros: 1e3},
		"second seconds s sec secs":                               {Micros: 1e6},
		"minute minutes m min mins":                               {Micros: 60e6},
		"hour hours h hr hrs":                                     Hour,
		"day days d dayofmonth":                                   {Micros: Day},
		"week weeks w weekofyear":                                 {Micros: 7 * Day},
		"month months mon mons":                                   {Months: 1},
		"quarter quarters":                                        {Months: 3},
		"year years y yr yrs":                                     {Months: 12},
	} {
		for name := range strings.FieldsSeq(names) {
			byName[name] = p
		}
	}
	return byName
}()

// Unit returns the period with a name such as "hour". It knows those up to a year.
func Unit(name string) (p Period, isKnown bool) {
	p, isKnown = units[strings.ToLower(name)]
	return p, isKnown
}

// IsFinite reports whether a time is far enough from SQL's infinities for the clock's arithmetic.
func IsFinite(t int64) bool { return max(t, -t) < math.MaxInt64-400*Day }

// Truncate is PostgreSQL's date_trunc. A unit below a day keeps the time's offset, so a repeated hour is two hours.
func (c *Clock) Truncate(t int64, unit Period) int64 {
	if !IsFinite(t) {
		return t
	}
	wall := c.Wall(t)
	if unit.Months == 0 && unit.Micros < Day {
		return floor(wall, unit.Micros) - c.offset
	}
	last := &c.truncated
	if date := Date(wall); last.unit != unit || last.date != date {
		last.unit, last.date, last.start = unit, date, c.Instant(unit.start(wall))
	}
	return last.start
}

// truncation is what Truncate has answered for a date.
type truncation struct {
	unit        Period
	date, start int64
}

package tradefile

import (
	"cmp"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // machines and images may have no time zones
)

const (
	// secondsDigits is the fewest digits of a Unix time. Each finer unit has three more.
	secondsDigits = 9
	yearMin       = 1971 // the writer takes no earlier time
)

var units = [...]string{"Unix seconds", "Unix milliseconds", "Unix microseconds", "Unix nanoseconds"}

func (r *reader) time() int64 {
	read := r.unixTime
	if strings.Contains(r.Text(moment), ":") {
		read = r.writtenTime
	}
	at := read()
	if at > r.now {
		r.Fail(moment, "%.40q is in the future", r.Text(moment))
	}
	return at
}

func (r *reader) failTime(text string) {
	r.Fail(moment, "%.40q is neither a Unix time since 1990 nor a date with a time, like 2025-01-31 09:30:00.25", text)
}

func (r *reader) unixTime() int64 {
	text := r.Text(moment)
	isNumeric := text != "" && text[0] >= '0' && text[0] <= '9' && !strings.ContainsAny(text, "-/")
	if !isNumeric {
		r.failTime(text)
	}
	n := r.Number(moment)
	at, isTime := n.UnixNano()
	if !isTime || n.Magnitude() < secondsDigits {
		r.failTime(text)
		return 0
	}
	unit := (n.Magnitude() - secondsDigits) / 3
	if n.Decimals() > 9-3*unit {
		r.Fail(moment, "%.40q is finer than a nanosecond", text)
	}
	r.found.Times = cmp.Or(r.found.Times, units[unit])
	return at
}

var (
	// The layouts of dates end with what precedes the time. Go takes a fraction after any seconds.
	plainDates   = []string{"2006-1-2T", "2006-1-2 ", "2006-1-2D", "2006/1/2 ", "2006.1.2 ", "20060102-", "20060102 ", "2.1.2006 ", "2 Jan 2006 ", "2-Jan-2006 ", "Jan 2, 2006 "}
	orderedDates = map[string][]string{"dmy": {"2/1/2006 ", "2-1-2006 ", "2/1/06 "}, "mdy": {"1/2/2006 ", "1-2-2006 ", "1/2/06 "}}
	clocks       = []string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM"}
	zones        = []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700"}

	unorderedDate = regexp.MustCompile(`^\d\d?[-/]\d\d?[-/]\d\d`)
)

// layoutOf returns "" if no layout fits.
func (r *reader) layoutOf(text string) string {
	for _, day := range append(orderedDates[r.DateOrder], plainDates...) {
		for _, clock := range clocks {
			for _, zone := range zones {
				if _, err := time.Parse(day+clock+zone, text); err == nil {
					return day + clock + zone
				}
			}
		}
	}
	return ""
}

func (r *reader) writtenTime() int64 {
	text := strings.Replace(r.Text(moment), " UTC", "Z", 1)
	if r.Has(date) && strings.IndexByte(text, ':') <= len("15") {
		text = r.Text(date) + " " + text
	}
	at, err := time.Parse(r.layout, text)
	if err != nil {
		r.layout = r.layoutOf(text)
		at, err = time.Parse(r.layout, text)
	}
	switch {
	case err != nil && r.DateOrder == "" && unorderedDate.MatchString(text):
		r.Fail(moment, "%.40q: say whether the day or the month is first, with --date-order dmy or mdy", text)
	case err != nil:
		r.failTime(text)
	case at.Year() < yearMin || at.Year() > 2200:
		r.Fail(moment, "%.40q is not between %d and now", text, yearMin)
	case strings.Contains(r.layout, "Z"):
		r.found.Times = cmp.Or(r.found.Times, "dates with their zone")
		return at.UnixNano()
	}
	if r.found.Times == "" {
		r.found.Times = "dates in " + r.Zone.String()
	}
	r.found.LacksZone = true
	at, isUnique := inZone(at, r.Zone)
	if !isUnique {
		r.Fail(moment, "%.40q is skipped or repeated when the clocks of %s change: write its offset, like +01:00", text, r.Zone)
	}
	return at.UnixNano()
}

// inZone returns when a zone's clocks show what wall shows in UTC, and whether they do so exactly once.
func inZone(wall time.Time, zone *time.Location) (time.Time, bool) {
	offsetAt := func(t time.Time) time.Duration {
		_, seconds := t.In(zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	before, after := offsetAt(wall.Add(-24*time.Hour)), offsetAt(wall.Add(24*time.Hour))
	fitsAfter := before != after && offsetAt(wall.Add(-after)) == after
	if offsetAt(wall.Add(-before)) == before {
		return wall.Add(-before), !fitsAfter
	}
	return wall.Add(-after), fitsAfter
}

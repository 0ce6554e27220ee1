package tradefile

import (
	"cmp"
	"strconv"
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

// anyDay stands in for a date that was asked for, so that the rest of the row can be checked.
var anyDay = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func (r *reader) time() (at int64) {
	text := r.Text(moment)
	switch {
	case r.TimeFormat != nil:
		at = r.patternTime(text)
	case strings.Contains(text, ":"):
		at = r.writtenTime(text)
	case isCompact(text):
		at = r.writtenTime(text[:8] + " " + text[8:10] + ":" + text[10:12] + ":" + text[12:14] + "." + text[14:] + "0")
	default:
		at = r.unixTime()
	}
	if r.Has(milliseconds) {
		at += r.milliseconds(at)
	}
	r.hasReadTime = r.hasReadTime || at != 0
	if at > r.now {
		r.Fail(moment, "%.40q is in the future", text)
	}
	return at
}

func (r *reader) milliseconds(at int64) int64 {
	n, err := strconv.ParseUint(r.Text(milliseconds), 10, 16)
	if err != nil || n > 999 || at%int64(time.Second) != 0 {
		r.Fail(milliseconds, "%.40q is no number of milliseconds to add to a whole second", r.Text(milliseconds))
	}
	return int64(n) * int64(time.Millisecond)
}

// isCompact finds times like 20250131093000, also with a fraction. As Unix times of any unit they would be centuries away.
func isCompact(text string) bool {
	hasLength := len(text) == 14 || len(text) == 17 || len(text) == 20
	return hasLength && "19" <= text && text < "21" && strings.Trim(text, "0123456789") == ""
}

// failTime asks for the pattern unless a row has shown that the file's times can be read.
func (r *reader) failTime(text string) {
	const fault = "is neither a Unix time since 1990 nor written like 2025-01-31 09:30:00.25"
	if !r.hasReadTime && r.Skip == nil && digits.MatchString(text) {
		r.ask(moment, fault, fill("PATTERN is their form, such as '%d.%m.%Y %H:%M:%S.%f', or %H%M%S%3f for 93000250", "--time-format", "", "PATTERN"))
		return
	}
	r.Fail(moment, "%.40q %s (--time-format reads other forms)", text, fault)
}

func (r *reader) unixTime() int64 {
	text := r.Text(moment)
	isNumeric := text != "" && text[0] >= '0' && text[0] <= '9' && strings.Trim(text, "0123456789.,eE+'’ \u00a0\u202f") == ""
	if !isNumeric {
		r.failTime(text)
		return 0
	}
	n := r.Number(moment)
	at, isTime := n.UnixNano()
	if !isTime || n.Magnitude() < secondsDigits {
		r.failTime(text)
		return 0
	}
	if mantissa, _, isRounded := strings.Cut(text, "E+"); isRounded && len(mantissa) <= len("1.70955") {
		r.Fail(moment, "a spreadsheet has rounded %.40q: use the original file", text)
	}
	if time.Unix(0, at).UTC().Year() == 1990 && n.Magnitude() == len("638712345670000000") {
		r.Fail(moment, "%.40q looks like the ticks of .NET: save the times as Unix times, or written out", text)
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
	plainDates   = []string{"2006-1-2T", "2006-1-2 ", "2006-1-2D", "2006/1/2 ", "2006.1.2 ", "2006.1.2T", "2006.1.2D", "20060102T", "20060102-", "20060102 ", "2.1.2006 ", "2 Jan 2006 ", "2-Jan-2006 ", "Jan 2, 2006 ", "Mon Jan 2 2006 "}
	orderedDates = map[string][]string{"dmy": {"2/1/2006 ", "2-1-2006 ", "2/1/06 "}, "mdy": {"1/2/2006 ", "1-2-2006 ", "1/2/06 "}}
	clocks       = []string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM"}
	zones        = []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " GMTZ0700"}
)

// layoutOf returns "" if no layout fits.
func (r *reader) layoutOf(text string) string {
	if _, err := time.Parse(time.RFC3339, text); err == nil { // Go reads this one quickly
		return time.RFC3339
	}
	return cmp.Or(layoutAmong(orderedDates[r.DateOrder], text), layoutAmong(plainDates, text))
}

func needsDateOrder(text string) bool {
	return layoutAmong(orderedDates["dmy"], text) != "" || layoutAmong(orderedDates["mdy"], text) != ""
}

func layoutAmong(days []string, text string) string {
	for _, day := range days {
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

func (r *reader) writtenTime(text string) int64 {
	if strings.Contains(text, " GMT") { // JavaScript adds the zone's name to its offset
		text, _, _ = strings.Cut(text, " (")
	}
	text, abbreviation := cutAbbreviation(strings.Replace(text, " UTC", "Z", 1))
	lacksDate := strings.IndexByte(text, ':') <= len("15")
	if lacksDate {
		text = r.day() + " " + text
	}
	at := r.parse(text)
	return r.placed(at, strings.Contains(r.layout, "Z"), lacksDate, abbreviation)
}

// parse tries the layout of the previous row first.
func (r *reader) parse(text string) time.Time {
	at, err := time.Parse(r.layout, text)
	if err != nil {
		r.layout = cmp.Or(r.layoutOf(text), r.layout)
		at, err = time.Parse(r.layout, text)
	}
	switch {
	case err == nil:
	case r.DateOrder == "" && needsDateOrder(text):
		r.ask(moment, "has a date that can be read in two ways", give("the day is first", "--date-order", "dmy"), give("the month is first", "--date-order", "mdy"))
		return anyDay
	default:
		r.failTime(text)
	}
	return at
}

func (r *reader) patternTime(text string) int64 {
	p, day := r.TimeFormat, ""
	if !p.hasDate {
		day = r.parse(r.day() + " 00:00").Format(time.DateOnly)
	}
	at, fits := p.parse(text, day)
	if !fits && p.hasDate && r.Has(date) {
		at, fits = p.parse(r.Text(date)+" "+text, "")
	}
	if !fits {
		r.Fail(moment, "%.40q does not fit the --time-format %s", text, p.text)
	}
	return r.placed(at, p.hasZone, !p.hasDate, "")
}

// day returns the date for a time of day.
func (r *reader) day() string {
	switch {
	case r.Has(date):
		return r.Text(date)
	case r.Date == DateInName && r.namedDay != "":
		return r.namedDay
	case r.Date == "" || r.Date == DateInName:
		r.ask(moment, "has no date", r.dates()...)
	case r.namedDay != "" && r.namedDay != r.Date:
		r.ask(moment, "has one date by --date, and another by the file's name", give("the name is right", "--date", DateInName))
	default:
		return r.Date
	}
	return anyDay.Format(time.DateOnly)
}

// placed checks a time that was parsed, and puts it into the row's zone unless it has named its own.
func (r *reader) placed(at time.Time, hasZone, lacksDate bool, abbreviation string) int64 {
	if r.Err() != nil || at.IsZero() && len(r.questions) > 0 {
		return 0
	}
	if at.Year() < yearMin || at.Year() > 2200 {
		r.Fail(moment, "%.40q is not between %d and now", r.Text(moment), yearMin)
	}
	if lacksDate {
		r.nights.wall = at
	}
	if hasZone {
		r.found.Times = cmp.Or(r.found.Times, "dates with their zone")
		return at.UnixNano()
	}
	return r.inRowsZone(at, abbreviation).UnixNano()
}

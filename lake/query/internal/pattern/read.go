package pattern

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Reading is a time that was read.
type Reading struct {
	Wall      int64 // what the clock shows, in microseconds since 1970
	offset    int64 // of the clock from UTC, in microseconds
	hasOffset bool
	roundsTo  int64 // in microseconds; 0 for no rounding
}

// postgresEpoch is the start of the year 2000. PostgreSQL rounds halves away from it.
const postgresEpoch = 946_684_800_000_000

// Instant returns the microseconds since 1970. If the text had no offset, local converts the clock's time.
func (r Reading) Instant(local func(wall int64) int64) int64 {
	t := r.Wall - r.offset
	if !r.hasOffset {
		t = local(r.Wall)
	}
	return postgresEpoch + roundedMicros(t-postgresEpoch, max(r.roundsTo, 1))
}

func roundedMicros(micros, step int64) int64 {
	if micros < 0 {
		return -roundedMicros(-micros, step)
	}
	return (micros + step/2) / step * step
}

type field int

const (
	year field = iota
	month
	day
	dayOfYear
	isoYear
	isoWeek
	weekday // from 1 for Sunday
	hour
	minute
	second
	secondOfDay
	millis
	micros
	afternoon
	zoneHours
	zoneMinutes
	ignored
	fieldCount
)

// numberFields has the field that each numeric keyword sets, and its digits where no separator follows.
var numberFields = map[string]struct {
	field  field
	digits int
}{
	"YYYY": {year, 4}, "YYY": {year, 3}, "YY": {year, 2}, "Y": {year, 1}, "MM": {month, 2}, "DD": {day, 2}, "DDD": {dayOfYear, 3},
	"IYYY": {isoYear, 4}, "IW": {isoWeek, 2}, "ID": {weekday, 1}, "D": {weekday, 1}, "Q": {ignored, 1},
	"HH": {hour, 2}, "HH12": {hour, 2}, "HH24": {hour, 2}, "MI": {minute, 2}, "SS": {second, 2}, "SSSS": {secondOfDay, 4}, "SSSSS": {secondOfDay, 5},
	"MS": {millis, 3}, "US": {micros, 6}, "FF1": {micros, 1}, "FF2": {micros, 2}, "FF3": {micros, 3}, "FF4": {micros, 4}, "FF5": {micros, 5}, "FF6": {micros, 6},
	"TZH": {zoneHours, 2}, "TZM": {zoneMinutes, 2},
}

// nameFields has the field that each other keyword sets, and its names from 1 on.
var nameFields = func() map[string]names {
	months := strings.Fields("January February March April May June July August September October November December")
	days := strings.Fields("Sunday Monday Tuesday Wednesday Thursday Friday Saturday")
	short := func(long []string) (each []string) {
		for _, name := range long {
			each = append(each, name[:3])
		}
		return each
	}
	plain, dotted := names{afternoon, []string{"AM", "PM"}}, names{afternoon, []string{"A.M.", "P.M."}}
	return map[string]names{
		"MONTH": {month, months}, "MON": {month, short(months)}, "DAY": {weekday, days}, "DY": {weekday, short(days)},
		"AM": plain, "PM": plain, "A.M.": dotted, "P.M.": dotted,
	}
}()

type names struct {
	field field
	each  []string
}

// reader holds what is left of a text, and the fields so far. A field of 0 is not set.
type reader struct {
	text, rest string
	fields     [fieldCount]int
	isExact    bool // FX: no spaces are skipped
	skipped    int  // spaces, less the characters of the pattern that have found no match

	hasTwelveHours bool
	zoneSign       int
	roundsTo       int64
}

// Read reads a time. As PostgreSQL does, it lets the text end before the pattern, and the pattern before the text.
func (pattern Time) Read(text string) (Reading, error) {
	if err := pattern.checkReadable(); err != nil {
		return Reading{}, err
	}
	r := reader{text: text, rest: text}
	for i, p := range pattern {
		if r.rest == "" {
			break
		}
		r.isExact = r.isExact || p.keyword == "FX"
		if p.keyword != "" || i == 0 {
			r.skipSpaces()
		}
		if p.keyword == "" {
			r.skipCharacter(p)
			continue
		}
		if err := r.readField(p, pattern[i+1:]); err != nil {
			return Reading{}, fmt.Errorf("%.80q does not fit the pattern at %s: %w", text, p.text, err)
		}
		r.skipped = 0
		r.skipSpaces()
	}
	reading, isValid := r.result()
	if !isValid {
		return Reading{}, fmt.Errorf("%.80q has a field that is out of range", text)
	}
	return reading, nil
}

func (pattern Time) checkReadable() error {
	var isISO, isGregorian bool
	for _, p := range pattern {
		number, isNumber := numberFields[p.keyword]
		name, isName := nameFields[p.keyword]
		if !isNumber && !isName && p.keyword != "" && p.keyword != "FX" {
			return lacking(p.text, "reading a time")
		}
		isISO = isISO || slices.Contains([]string{"IYYY", "IW", "ID"}, p.keyword)
		isOfCalendar := (isNumber || isName) && max(number.field, name.field) <= dayOfYear
		isGregorian = isGregorian || isOfCalendar || p.keyword == "D"
	}
	if isISO && isGregorian {
		return errors.New("a pattern cannot mix IYYY, IW and ID with D, or with the year, month or day of the calendar")
	}
	return nil
}

const spaces = " \t\n\v\f\r"

func (r *reader) skipSpaces() {
	if !r.isExact {
		rest := strings.TrimLeft(r.rest, spaces)
		r.skipped, r.rest = r.skipped+len(r.rest)-len(rest), rest
	}
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isSeparator(c byte) bool {
	isLetter := c|0x20 >= 'a' && c|0x20 <= 'z'
	return c < utf8.RuneSelf && !isLetter && !isDigit(c)
}

// skipCharacter follows a character of the pattern. A separator skips only a separator, and others skip anything.
func (r *reader) skipCharacter(p part) {
	switch {
	case r.isExact:
		r.skip(1)
	case p.isQuoted || !isSeparator(p.text[0]):
		if r.skipped > 0 {
			r.skipped--
		} else {
			r.skip(1)
		}
	case r.rest != "" && isSeparator(r.rest[0]):
		r.skip(1)
	default:
		r.skipped--
	}
}

func (r *reader) skip(characters int) {
	for range characters {
		_, n := utf8.DecodeRuneInString(r.rest)
		r.rest = r.rest[n:]
	}
}

func (r *reader) readField(p part, following []part) error {
	r.hasTwelveHours = r.hasTwelveHours || p.keyword == "HH" || p.keyword == "HH12" || isMeridiem(p.keyword)
	if of, isName := nameFields[p.keyword]; isName {
		return r.readName(of)
	}
	of, isNumber := numberFields[p.keyword]
	if !isNumber {
		return nil
	}
	isOfZone := of.field == zoneHours || of.field == zoneMinutes
	if isOfZone {
		r.readZoneSign(of.field)
	}
	isDelimited := p.isBare || p.ordinal != "" || !beginsWithDigit(following)
	n, length, err := r.readNumber(of.digits, isDelimited)
	if err != nil {
		return err
	}
	if !isOfZone {
		r.skip(len(p.ordinal))
	}
	if err := r.set(of.field, n); err != nil {
		return err
	}
	switch {
	case p.keyword == "ID" && (n < 1 || n > 7):
		return errors.New("it needs a day from 1 to 7")
	case p.keyword == "ID":
		n = n%7 + 1
	case of.field == year && of.digits < 4 && length < 4:
		n = nearYear(n)
	case of.field == millis:
		n *= powers[max(3-length, 0)]
	case of.field == micros:
		n *= powers[max(6-length, 0)]
	}
	if strings.HasPrefix(p.keyword, "FF") {
		r.roundsTo = int64(powers[6-of.digits])
	}
	r.fields[of.field] = n
	return nil
}

func beginsWithDigit(parts []part) bool {
	if len(parts) == 0 {
		return false
	}
	_, isNumber := numberFields[parts[0].keyword]
	isCharacter := parts[0].keyword == ""
	return isNumber && parts[0].keyword != "TZH" || isCharacter && isDigit(parts[0].text[0])
}

// nearYear completes a year of up to three digits, so that it is near 2020.
func nearYear(n int) int {
	switch {
	case n >= 70 && n < 100:
		return 1900 + n
	case n < 520:
		return 2000 + n
	}
	return 1000 + n
}

func (r *reader) readZoneSign(f field) {
	hasSign := f == zoneHours && prefixIn(r.rest, "+", "-", " ") != ""
	if hasSign {
		r.skip(1)
	}
	mayBeSigned := hasSign || f == zoneHours && r.skipped > 0 // a separator of the pattern may have taken the sign
	if f == zoneHours {
		r.zoneSign = 1
	}
	if mayBeSigned && strings.HasSuffix(r.text[:len(r.text)-len(r.rest)], "-") {
		r.zoneSign = -1
	}
	r.zoneSign = cmp.Or(r.zoneSign, 1)
}

// readNumber reads all digits if the number is delimited, and otherwise exactly so many.
func (r *reader) readNumber(digits int, isDelimited bool) (n, length int, err error) {
	text := strings.TrimLeft(r.rest, spaces)
	end := len(prefixIn(text, "+", "-"))
	for end < len(text) && isDigit(text[end]) && (isDelimited || end < digits) {
		end++
	}
	value, err := strconv.ParseInt(text[:end], 10, 32)
	if err != nil {
		return 0, 0, errors.New("it needs a number")
	}
	if !isDelimited && end < digits {
		return 0, 0, fmt.Errorf("it needs %d digits", digits)
	}
	length, r.rest = len(r.rest)-len(text)+end, text[end:]
	return int(value), length, nil
}

func (r *reader) readName(of names) error {
	i := slices.IndexFunc(of.each, func(name string) bool { return strings.EqualFold(name, r.rest[:min(len(name), len(r.rest))]) })
	if i < 0 {
		return fmt.Errorf("it needs a name such as %s", of.each[0])
	}
	r.rest = r.rest[len(of.each[i]):]
	if of.field == weekday && r.fields[weekday] != 0 {
		return errors.New("an earlier field has the day of the week")
	}
	return r.set(of.field, i+1)
}

func (r *reader) set(f field, n int) error {
	if f != ignored && r.fields[f] != 0 && r.fields[f] != n {
		return errors.New("an earlier field has another value")
	}
	r.fields[f] = n
	return nil
}

// yearMax is the last year that DuckDB's times hold whole.
const yearMax = 294246

func (r *reader) result() (_ Reading, isValid bool) {
	f := &r.fields
	date, isDate := r.date()
	h := cmp.Or(f[hour], f[secondOfDay]/3600)
	m, s := cmp.Or(f[minute], f[secondOfDay]/60%60), cmp.Or(f[second], f[secondOfDay]%60)
	if r.hasTwelveHours {
		if h < 1 || h > 12 {
			return Reading{}, false
		}
		h = h%12 + 12*max(f[afternoon]-1, 0)
	}
	fraction := 1000*f[millis] + f[micros]
	isTime := h < 24 && m < 60 && s < 60 && fraction < 1e6
	isOffset := f[zoneHours] < 16 && f[zoneMinutes] < 60
	wall := time.Date(date.Year(), date.Month(), date.Day(), h, m, s, 1000*fraction, time.UTC)
	reading := Reading{Wall: wall.UnixMicro(), offset: int64(r.zoneSign*(60*f[zoneHours]+f[zoneMinutes])) * 60e6, hasOffset: r.zoneSign != 0, roundsTo: r.roundsTo}
	return reading, isDate && isTime && isOffset && slices.Min(f[:]) >= 0
}

// date returns the midnight of the date. Without a year, that is 1 BC.
func (r *reader) date() (_ time.Time, isValid bool) {
	f := &r.fields
	if max(f[year], f[isoYear]) > yearMax {
		return time.Time{}, false
	}
	if f[isoWeek] > 0 {
		fourth := time.Date(f[isoYear], time.January, 4, 0, 0, 0, 0, time.UTC) // which is always in the first week
		monday := fourth.AddDate(0, 0, -(int(fourth.Weekday())+6)%7)
		afterMonday := 0
		if f[weekday] > 0 {
			afterMonday = (f[weekday] + 5) % 7
		}
		return monday.AddDate(0, 0, 7*(f[isoWeek]-1)+afterMonday), f[isoWeek] <= 53
	}
	y, m, d := max(f[year], f[isoYear]), time.Month(max(f[month], 1)), max(f[day], 1)
	if f[dayOfYear] > 0 { // as in PostgreSQL, it gives the month and the day, unless another field has set them above 1
		counted := time.Date(y, time.January, f[dayOfYear], 0, 0, 0, 0, time.UTC)
		if y == 0 || counted.Year() != y {
			return time.Time{}, false
		}
		if m == time.January {
			m = counted.Month()
		}
		if d == 1 {
			d = counted.Day()
		}
	}
	date := time.Date(y, m, d, 0, 0, 0, 0, time.UTC)
	return date, date.Month() == m && date.Day() == d
}

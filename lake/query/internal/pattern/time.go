package pattern

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

var timeKeywords = spellings(`HH HH12 HH24 MI SS MS US FF1 FF2 FF3 FF4 FF5 FF6 SSSS SSSSS AM PM A.M. P.M. Y,YYY YYYY YYY YY Y IYYY IYY IY I
	BC AD B.C. A.D. MONTH MON MM DAY DY DDD IDDD DD D ID W WW IW CC J Q RM TZ TZH TZM OF FX`, "Month", "Mon", "Day", "Dy")

var timePrefixes = spellings("FM TM")

// Time is a pattern for times and intervals.
type Time []part

// OfTime returns the pattern with a text.
func OfTime(pattern string) (Time, error) { return split(pattern, timeKeywordAt) }

func timeKeywordAt(s string) (part, int) {
	prefix := prefixIn(s, timePrefixes...)
	if prefix != "" && prefixIn(s[len(prefix):], timePrefixes...) != "" { // a second prefix is none
		return part{text: s[len(prefix) : len(prefix)+1]}, len(prefix) + 1
	}
	text := prefixIn(s[len(prefix):], timeKeywords...)
	if text == "" {
		return part{}, len(prefix) // a prefix alone stands for nothing
	}
	p := part{keyword: strings.ToUpper(text), text: text}
	isName := p.keyword == "MONTH" || p.keyword == "DAY"
	p.isBare = strings.EqualFold(prefix, "FM") || prefix != "" && isName // TM translates names, here into English
	suffix := prefixIn(s[len(prefix)+len(text):], "TH", "th", "SP")
	if suffix != "SP" { // which PostgreSQL ignores
		p.ordinal = suffix
	}
	return p, len(prefix) + len(text) + len(suffix)
}

// reading has the fields that times and intervals share.
type reading struct{ year, month, day, hour, minute, second, micros int }

// number returns the value of a keyword, and the digits to which it is padded.
func (r *reading) number(keyword string) (n, digits int, isKnown bool) {
	switch keyword {
	case "YYYY", "YYY", "YY", "Y":
		return lastDigits(r.year, len(keyword)), len(keyword), true
	case "MM":
		return r.month, 2, true
	case "DD":
		return r.day, 2, true
	case "HH24":
		return r.hour, 2, true
	case "HH", "HH12":
		if r.hour%12 == 0 && r.hour < 0 {
			return 12, 3, true // a zero takes the sign's place
		}
		if r.hour%12 == 0 {
			return 12, 2, true
		}
		return r.hour % 12, 2, true
	case "MI":
		return r.minute, 2, true
	case "SS":
		return r.second, 2, true
	case "SSSS", "SSSSS":
		return 3600*r.hour + 60*r.minute + r.second, 1, true
	}
	digits = fractionDigits[keyword]
	return r.micros / powers[6-digits], digits, digits > 0
}

var (
	fractionDigits = map[string]int{"MS": 3, "US": 6, "FF1": 1, "FF2": 2, "FF3": 3, "FF4": 4, "FF5": 5, "FF6": 6}
	powers         = [...]int{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6}
	romanMonths    = strings.Fields("I II III IV V VI VII VIII IX X XI XII")
)

// lastDigits shortens a year. Four digits stand for all.
func lastDigits(year, digits int) int {
	if digits == 4 {
		return year
	}
	return year % powers[digits]
}

// inEra returns a year as it is counted in its era, where 0 is 1 BC.
func inEra(year int) int { return max(year, 1-year) }

const julianDayOf1970 = 2440588

// calendarNumber is reading.number for the keywords that need a date.
func calendarNumber(keyword string, t time.Time) (n, digits int, isKnown bool) {
	isoYear, isoWeek := t.ISOWeek()
	isoDay := (int(t.Weekday())+6)%7 + 1
	_, offset := t.Zone()
	switch keyword {
	case "IYYY", "IYY", "IY", "I":
		return lastDigits(inEra(isoYear), len(keyword)), len(keyword), true
	case "IW":
		return isoWeek, 2, true
	case "ID":
		return isoDay, 1, true
	case "IDDD":
		return 7*(isoWeek-1) + isoDay, 3, true
	case "DDD":
		return t.YearDay(), 3, true
	case "D":
		return int(t.Weekday()) + 1, 1, true
	case "W":
		return (t.Day() + 6) / 7, 1, true
	case "WW":
		return (t.YearDay() + 6) / 7, 2, true
	case "Q":
		return (int(t.Month()) + 2) / 3, 1, true
	case "CC":
		if t.Year() < 1 {
			return t.Year()/100 - 1, 2, true
		}
		return (t.Year() + 99) / 100, 2, true
	case "J":
		return int(time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC).Unix()/86400) + julianDayOf1970, 1, true
	case "TZM":
		return max(offset, -offset) / 60 % 60, 2, true
	}
	return 0, 0, false
}

// Append writes a time. Without isZoned, it has no name of a time zone.
func (pattern Time) Append(b []byte, t time.Time, isZoned bool) []byte {
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	r := reading{inEra(year), int(month), day, hour, minute, second, t.Nanosecond() / 1e3}
	for _, p := range pattern {
		if p.keyword == "" {
			b = append(b, p.text...)
			continue
		}
		n, digits, isNumber := r.number(p.keyword)
		if !isNumber {
			n, digits, isNumber = calendarNumber(p.keyword, t)
		}
		if isNumber {
			b = p.appendNumber(b, n, digits)
		} else if p.keyword != "TZ" || isZoned {
			b = append(b, p.word(t)...)
		}
	}
	return b
}

// AppendInterval writes an interval, or a time of day.
func (pattern Time) AppendInterval(b []byte, months, days int, micros int64) ([]byte, error) {
	seconds := int(micros / 1e6)
	r := reading{months / 12, months % 12, days, seconds / 3600, seconds / 60 % 60, seconds % 60, int(micros % 1e6)}
	for _, p := range pattern {
		n, digits, isNumber := r.number(p.keyword)
		switch {
		case isNumber:
			b = p.appendNumber(b, n, digits)
		case p.keyword == "":
			b = append(b, p.text...)
		case isMeridiem(p.keyword):
			b = append(b, p.either(r.hour%24 < 12, "A.M.", "P.M.")...)
		default:
			return nil, lacking(p.text, "an interval or a time of day")
		}
	}
	return b, nil
}

func isMeridiem(keyword string) bool {
	return slices.Contains([]string{"AM", "PM", "A.M.", "P.M."}, keyword)
}

func (p part) appendNumber(b []byte, n, digits int) []byte {
	isFraction := fractionDigits[p.keyword] > 0
	if n < 0 {
		b, n = append(b, '-'), -n
		if isFraction || p.keyword == "DD" { // the sign takes a digit's place
			digits--
		}
	}
	isPadded := !p.isBare || isFraction || p.keyword == "TZM"
	for ; isPadded && digits > 1 && n < powers[digits-1]; digits-- {
		b = append(b, '0')
	}
	return append(strconv.AppendInt(b, int64(n), 10), p.ordinalOf(n)...)
}

func (p part) ordinalOf(n int) string {
	if p.ordinal == "" || p.keyword == "TZM" {
		return ""
	}
	suffix := "th"
	if n%10 >= 1 && n%10 <= 3 && n/10%10 != 1 {
		suffix = [...]string{"st", "nd", "rd"}[n%10-1]
	}
	return inCaseOf(p.ordinal, suffix)
}

// word returns the text of a keyword that is no plain number.
func (p part) word(t time.Time) string {
	switch p.keyword {
	case "MONTH":
		return p.padded(t.Month().String(), len("September"))
	case "MON":
		return inCaseOf(p.text, t.Month().String()[:3])
	case "DAY":
		return p.padded(t.Weekday().String(), len("Wednesday"))
	case "DY":
		return inCaseOf(p.text, t.Weekday().String()[:3])
	case "RM":
		return p.padded(romanMonths[t.Month()-1], len("VIII"))
	case "AM", "PM", "A.M.", "P.M.":
		return p.either(t.Hour() < 12, "A.M.", "P.M.")
	case "AD", "BC", "A.D.", "B.C.":
		return p.either(t.Year() > 0, "A.D.", "B.C.")
	case "Y,YYY":
		year := inEra(t.Year())
		return strconv.Itoa(year/1000) + "," + strconv.Itoa(1000 + year%1000)[1:] + p.ordinalOf(year)
	case "TZ":
		return inCaseOf(p.text, t.Format("MST"))
	case "TZH":
		return t.Format("-07:00")[:3]
	case "OF":
		offset := strings.TrimSuffix(t.Format("-07:00"), ":00")
		if p.isBare {
			return offset[:1] + strings.TrimPrefix(offset[1:], "0")
		}
		return offset
	}
	return "" // FX matters only for reading
}

// either returns one of two abbreviations, with dots only if the keyword has them.
func (p part) either(isFirst bool, first, second string) string {
	if !isFirst {
		first = second
	}
	if !strings.Contains(p.text, ".") {
		first = strings.ReplaceAll(first, ".", "")
	}
	return inCaseOf(p.text, first)
}

func (p part) padded(name string, width int) string {
	if !p.isBare {
		name += strings.Repeat(" ", width-len(name))
	}
	return inCaseOf(p.text, name)
}

// inCaseOf returns a text in upper or in lower case if the model is.
func inCaseOf(model, text string) string {
	switch model {
	case strings.ToUpper(model):
		return strings.ToUpper(text)
	case strings.ToLower(model):
		return strings.ToLower(text)
	}
	return text
}

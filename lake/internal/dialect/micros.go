package dialect

// PostgreSQL rounds a time's digits beyond microseconds, and DuckDB cuts them off. An event's are cut off too. So a time
// that is compared with an event's stays cut, and finds the event that was sent with it.

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

const microDigits = 6

// clockBefore matches the hours, minutes and seconds with which a text ends.
var clockBefore = regexp.MustCompile(`(\d+):(\d\d?):(\d\d?)$`)

// Rounded returns the text of a time, an interval or a list of them, with whole microseconds.
func Rounded(text string) string {
	if !strings.Contains(text, ".") {
		return text
	}
	if strings.ContainsAny(text, "smhdSMHD") {
		text = fractionOfUnit.ReplaceAllStringFunc(text, roundedUnit)
	}
	if !strings.Contains(text, ",") {
		return roundedClock(text)
	}
	elements := strings.Split(text, ",")
	for i, element := range elements {
		elements[i] = roundedClock(element)
	}
	return strings.Join(elements, ",")
}

// fractionOfUnit matches a part of an interval such as 1.5 ms. It has a group for each of unitMicros.
var fractionOfUnit = regexp.MustCompile(`(?i)(-?)(\d*)(\.\d+) *(?:(us|usec|usecond|microsecond)|(ms|msec|msecond|millisecond)|(s|sec|second)|(m|min|minute)|(h|hr|hour)|(d|day))s?\b`)

var unitMicros = []float64{1, 1e3, 1e6, 60e6, 3600e6, 86400e6}

// roundedUnit rounds a half towards zero, as PostgreSQL does here.
func roundedUnit(part string) string {
	m := fractionOfUnit.FindStringSubmatch(part)
	sign, whole, units := m[1], cmp.Or(m[2], "0"), m[4:]
	unit := slices.IndexFunc(units, func(name string) bool { return name != "" })
	fraction, _ := strconv.ParseFloat(m[3], 64) // they are digits
	micros := float64(fraction * unitMicros[unit])
	if isWhole := math.Abs(micros-math.Round(micros)) < 0.01; isWhole {
		return part
	}
	return fmt.Sprintf("%s%s %s %s%d us", sign, whole, units[unit], sign, int64(math.Ceil(micros-0.5)))
}

func roundedClock(text string) string {
	whole, after, _ := strings.Cut(text, ".")
	rest := strings.TrimLeft(after, "0123456789")
	digits := after[:len(after)-len(rest)]
	if len(digits) <= microDigits || !strings.Contains(whole[max(len(whole)-3, 0):], ":") {
		return text
	}
	fraction, _ := strconv.ParseFloat("."+digits, 64) // they are digits
	if micros := int(math.RoundToEven(fraction * 1e6)); micros < 1e6 {
		return whole + "." + strconv.Itoa(1e6 + micros)[1:] + rest
	}
	m := clockBefore.FindStringSubmatch(whole)
	if m == nil {
		return text
	}
	seconds := 0
	for _, part := range m[1:] {
		n, _ := strconv.Atoi(part) // DuckDB refuses too large a number
		seconds = 60*seconds + n
	}
	seconds++
	return fmt.Sprintf("%s%02d:%02d:%02d%s", strings.TrimSuffix(whole, m[0]), seconds/3600, seconds/60%60, seconds%60, rest)
}

// roundLiteral rounds a text that follows its type. Package query asks DuckDB for the types of other texts.
func (s *statement) roundLiteral(i int) {
	isTyped := s.is(i-1, "time", "timestamp", "timestamptz", "interval") || s.endsZonedType(i-1)
	if rounded := Rounded(s.texts[i]); isTyped && rounded != s.texts[i] && !s.meetsEventTime(s.withCasts(span{i, i})) {
		s.texts[i] = rounded
	}
}

// roundList rounds the texts of a list that is cast to times, whose :: or AS is at i. Package query rounds a constant.
func (s *statement) roundList(i int) {
	list := span{s.parents[i] + 1, i - 1}
	if s.is(i, "::") {
		list = s.valueBefore(i)
	}
	open := list.first
	if s.is(open, "array") {
		open++
	}
	switch {
	case s.isConstant(list), s.is(list.first, "null"), s.meetsEventTime(s.withCasts(list)):
	case s.is(open, "[") && s.ends[open] == list.last && !s.hasWord(list, "for"):
		s.roundElements(open)
	default:
		s.wrap(list, "rounded_list")
	}
}

func (s *statement) roundElements(open int) {
	for _, element := range s.split(s.inside(open), ",") {
		switch {
		case element.len() == 0:
		case !s.isConstant(element):
			s.timeOfText(element)
		case s.at(element.first).Kind == sqltext.Parameter:
			s.wrap(element, "rounded_time")
		default:
			s.texts[element.first] = Rounded(s.texts[element.first])
		}
	}
}

func roundedTimeText(text string) (string, error) { return TimeText(Rounded(text)) }

// Fate says what becomes of a time's digits beyond microseconds.
type Fate uint8

// The fates. That of a time is unclear if it is passed on by a name, in a statement that asks about the times of events.
const (
	IsRounded Fate = iota
	IsCut
	IsUnclear
)

const errUnclearTime = RefusalError("a time with more than six decimals may be compared with an event's, whose further ones are cut off\n" +
	"Write six decimals, or compare it with the column itself, as in time = ANY($1).")

var finerClock = regexp.MustCompile(`\d:\d\d?\.\d{6}0*[1-9]`)

// Check refuses a text with a time whose last digits have no clear fate.
func Check(text string, fate func() Fate) error {
	if finerClock.MatchString(text) && fate() == IsUnclear {
		return errUnclearTime
	}
	return nil
}

func (s *statement) passedTime(i int) {
	s.refuse(Check(s.at(i).Text, func() Fate { return s.fateAt(i) }))
}

// Fates returns the function that gives the fate of a statement's literal or parameter.
func Fates(tokens []sqltext.Token) func(at int) Fate {
	studied := sync.OnceValue(func() *statement {
		s := newStatement(tokens)
		s.facts = s.findFacts(nil)
		return s
	})
	return func(at int) Fate { return studied().fateAt(at) }
}

func (s *statement) fateAt(i int) Fate {
	value := s.withCasts(span{i, i})
	isCompared := s.is(value.first-1, comparisonOperators...) || s.is(value.last+1, comparisonOperators...)
	switch {
	case s.meetsEventTime(value):
		return IsCut
	case s.comparesTime && s.isPassedOn(i) && !isCompared:
		return IsUnclear
	}
	return IsRounded
}

// asksAboutTime reports whether a token is a column named time that is compared, or a function that takes an event's time.
func (s *statement) asksAboutTime(i int) bool {
	if s.isCall(i) {
		return strings.HasSuffix(s.word(i), "_at")
	}
	if s.at(i).Name() != "time" || s.at(i+1).Kind == sqltext.String {
		return false
	}
	before := i - 1
	for s.is(before, ".") {
		before -= 2
	}
	isLeft := s.is(i+1, comparisonOperators...) || s.is(i+1, "in", "not", "between")
	isRight := s.is(before, comparisonOperators...) || s.is(before, "between", "and")
	return !s.is(before, "::", "as") && (isLeft || isRight || s.isIn(i, "using"))
}

// withCasts extends a value by the casts, brackets and lists around it.
func (s *statement) withCasts(value span) span {
	for s.err == nil {
		s.spend(1)
		before, after := value.first-1, value.last+1
		switch {
		case s.is(before, typedLiterals...), s.is(before, "array"):
			value.first--
		case s.endsZonedType(before):
			value.first -= 4
		case s.is(after, "::"):
			value.last = s.typeEnd(after + 1)
		case s.is(after, "[") && s.is(after+1, "]"):
			value.last += 2
		case s.is(before, "[", ",") && s.is(after, "]", ",") && s.is(s.parents[value.first], "["):
			value = span{s.parents[value.first], s.ends[s.parents[value.first]]}
		case s.is(before, "(") && s.is(after, ")") && s.is(before-1, "any", "some", "all"):
			value = span{before - 1, after}
		case s.is(before, "(") && s.is(after, ")") && s.is(before-1, "unnest") && s.is(before-2, "select") && s.is(after+1, ")"):
			value = span{before - 2, after}
		case s.is(before, "(") && s.is(before-1, "cast", "try_cast") && s.ends[before] > 0:
			value = span{before - 1, s.ends[before]}
		case s.is(before, "(") && s.is(after, ")") && !s.endsValue(before-1) && !s.is(before-1, "in"):
			value = span{before, after}
		default:
			return value
		}
	}
	return value
}

func (s *statement) meetsEventTime(value span) bool {
	if value.first < 0 {
		return false
	}
	isTime := func(i int) bool { return s.at(i).Name() == "time" && !s.aliases["time"] }
	follows := func(keyword int) bool { return isTime(keyword-1) || s.is(keyword-1, "not") && isTime(keyword-2) }
	before, after, open := value.first-1, value.last+1, s.parents[value.first]
	switch {
	case s.is(before, comparisonOperators...), s.is(before, "between"):
		return follows(before)
	case s.is(after, comparisonOperators...):
		return isTime(s.valueEnd(after + 1))
	case s.is(before, "and") && s.endsValue(before-1):
		between := s.valueBefore(before).first - 1
		return s.is(between, "between") && follows(between)
	case s.is(open-1, "in"):
		return follows(open - 1)
	}
	return s.isOurArgument(value.first)
}

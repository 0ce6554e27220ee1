// Package calendar computes an instrument's trading phase from the sessions in the instrument
// file.
package calendar

import (
	"cmp"
	"fmt"
	"slices"
	"time"
	_ "time/tzdata" // machines and images may have no time zones

	"github.com/countinghouse/countinghouse/record"
)

// Phase is where an instrument is in its trading day, and what comes next. The zero value is
// continuous trading at all times.
type Phase struct {
	Now  record.Phase
	Next record.Phase // begins at Ends
	Ends int64        // Unix nanoseconds, 0 if Now has no end
}

// Begun is the phase of an instrument whose auction is being uncrossed, or has been. Unlike the Match phase before it,
// it has no end time.
var Begun = Phase{Now: record.Match}

// Calendar has the sessions of an instrument or a product. It may be shared.
type Calendar struct {
	zone     *time.Location
	sessions []session // in the order of the trading day
	off      map[uint32]bool
	weekends bool   // Saturdays and Sundays are trading days, too
	eves     bool   // night sessions are on the calendar day before each trading day, even a holiday
	last     uint32 // see Through
}

// Outline returns a text that is the same for equal calendars.
func (c *Calendar) Outline() string {
	return fmt.Sprint(c.zone, c.sessions, c.off, c.weekends, c.eves, c.last)
}

// session is an auction or a period of continuous trading. Times are in minutes after midnight of the date on which the
// session begins.
type session struct {
	phase               record.Phase
	begins, ends, match int  // match is ends, unless an auction's match comes later
	night               bool // on the evening of the previous trading day
}

// daysAhead is how far At looks for the end of a phase. It is longer than any holiday.
const daysAhead = 40

// change is the beginning of a phase.
type change struct {
	at int64 // Unix nanoseconds
	to record.Phase
}

// At returns the phase at now, in Unix nanoseconds. A phase that lasts beyond daysAhead days is returned without an
// end. A nil calendar trades continuously.
func (c *Calendar) At(now int64) Phase {
	if c == nil {
		return Phase{}
	}
	local := time.Unix(0, now).In(c.zone)
	p := Phase{Now: record.Closed}
	next := change{to: p.Now}
	var date time.Time
	for day := -1; day <= daysAhead; day++ { // a night session may have begun the day before
		date = time.Date(local.Year(), local.Month(), local.Day()+day, 0, 0, 0, 0, c.zone)
		for _, ch := range c.changes(date) {
			switch {
			case ch.at <= now:
				p.Now, next = ch.to, ch
			case ch.at > next.at && next.to != p.Now:
				p.Next, p.Ends = next.to, next.at
				return p
			default: // of several changes at the same time, the last one counts
				next = ch
			}
		}
	}
	if next.to != p.Now && next.at < date.UnixNano() { // otherwise the next day's session may follow without a break
		p.Next, p.Ends = next.to, next.at
	}
	return p
}

// After returns the phase that an instrument in phase p must enter at a time in Unix
// nanoseconds. An overdue auction must end even if another has begun since. So After first
// returns the phase that followed that auction; call it again to get the current one.
func (c *Calendar) After(p Phase, now int64) Phase {
	if p.Now.Collects() && p.Ends != 0 {
		now = min(now, p.Ends)
	}
	return c.At(now)
}

// changes returns the changes of the sessions that begin on a date, in the order of their times.
func (c *Calendar) changes(date time.Time) (list []change) {
	at := func(minute int) int64 {
		return time.Date(date.Year(), date.Month(), date.Day(), 0, minute, 0, 0, c.zone).UnixNano()
	}
	for _, s := range c.sessions {
		if !c.has(&s, date) {
			continue
		}
		list = append(list, change{at(s.begins), s.phase})
		if s.match > s.ends {
			list = append(list, change{at(s.ends), record.Match})
		}
		list = append(list, change{at(s.match), record.Closed})
	}
	slices.SortStableFunc(list, func(a, b change) int {
		if by := cmp.Compare(a.at, b.at); by != 0 || (a.to == record.Closed) == (b.to == record.Closed) {
			return by
		}
		if a.to == record.Closed { // the next session begins at once
			return -1
		}
		return 1
	})
	return list
}

// has reports whether a session begins on a date.
func (c *Calendar) has(s *session, date time.Time) bool {
	if c.last != 0 && c.tradingDay(s, date) > c.last {
		return false
	}
	if s.night && c.eves {
		return c.trades(date.AddDate(0, 0, 1))
	}
	return c.trades(date) && (!s.night || !c.holidayAfter(date))
}

// trades reports whether a date is a trading day.
func (c *Calendar) trades(date time.Time) bool {
	weekend := date.Weekday() == time.Saturday || date.Weekday() == time.Sunday
	return !c.off[dayOf(date)] && (c.weekends || !weekend)
}

// Trades reports whether a date, yyyymmdd, is a trading day.
func (c *Calendar) Trades(day uint32) bool {
	return c.trades(time.Date(int(day/10_000), time.Month(day/100%100), int(day%100), 0, 0, 0, 0, time.UTC))
}

// DayAfter returns the trading day after a date, both yyyymmdd. A nil calendar trades from Monday to Friday.
func (c *Calendar) DayAfter(day uint32) uint32 {
	if c == nil {
		c = &Calendar{}
	}
	date := time.Date(int(day/10_000), time.Month(day/100%100), int(day%100), 0, 0, 0, 0, time.UTC)
	for range daysAhead {
		if date = date.AddDate(0, 0, 1); c.trades(date) {
			break
		}
	}
	return dayOf(date)
}

// holidayAfter reports whether there is a holiday before the next trading day. If so, there is no night session.
func (c *Calendar) holidayAfter(date time.Time) bool {
	for range daysAhead {
		date = date.AddDate(0, 0, 1)
		if c.off[dayOf(date)] {
			return true
		}
		if c.trades(date) {
			return false
		}
	}
	return true
}

// dayOf returns a date as yyyymmdd.
func dayOf(date time.Time) uint32 {
	return uint32(date.Year()*10000 + int(date.Month())*100 + date.Day())
}

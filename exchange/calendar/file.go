package calendar

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// File is a calendar as an instrument file states it.
type File struct {
	TimeZone string    `json:"time_zone"`
	Weekends bool      `json:"weekends"`
	Eves     bool      `json:"nights_on_eves"`
	DaysOff  []string  `json:"days_off"`
	Sessions []Session `json:"sessions"`
}

// Session has either Auction or Continuous, a time range such as "09:30-11:30".
type Session struct {
	Auction    string `json:"auction"`
	Match      string `json:"match"`
	Continuous string `json:"continuous"`
	Night      bool   `json:"night"`
}

const dayMinutes = 24 * 60

// Calendar checks f and returns its calendar. The error names the field and the remedy.
func (f *File) Calendar() (*Calendar, error) {
	if f.TimeZone == "" || f.TimeZone == "Local" {
		return nil, errors.New("time_zone: missing; name one such as \"Asia/Shanghai\"")
	}
	zone, err := time.LoadLocation(f.TimeZone)
	if err != nil {
		return nil, fmt.Errorf("time_zone: %w; name one such as \"Asia/Shanghai\"", err)
	}
	c := &Calendar{zone: zone, weekends: f.Weekends, eves: f.Eves, off: make(map[uint32]bool)}
	for i, s := range f.DaysOff {
		date, err := time.Parse(time.DateOnly, s)
		if err != nil {
			return nil, fmt.Errorf("days_off[%d]: %q is not a date such as \"2025-01-01\"", i, s)
		}
		c.off[dayOf(date)] = true
	}
	if len(f.Sessions) == 0 {
		return nil, errors.New("sessions: none; list at least one, such as {continuous: \"09:30-15:00\"}")
	}
	for i := range f.Sessions {
		s, err := f.Sessions[i].session()
		if err == nil && i > 0 {
			err = follows(&c.sessions[i-1], &s)
		}
		if err != nil {
			return nil, fmt.Errorf("sessions[%d]: %w", i, err)
		}
		c.sessions = append(c.sessions, s)
	}
	first, last := &c.sessions[0], &c.sessions[len(c.sessions)-1]
	if last.inDay(last.match) > first.inDay(first.begins)+dayMinutes {
		return nil, errors.New("sessions: the last one ends after the first one of the next trading day has begun")
	}
	return c, nil
}

// inDay returns a time of the session in minutes after the beginning of the trading day's date. It is
// negative on the evening before.
func (s *session) inDay(minute int) int {
	if s.night {
		return minute - dayMinutes
	}
	return minute
}

// follows checks that a session begins after the one before has ended.
func follows(before, s *session) error {
	switch {
	case s.night && !before.night:
		return errors.New("night: the sessions of the evening before come first, because they belong to the next trading day")
	case s.inDay(s.begins) < before.inDay(before.match):
		return errors.New("it begins before the previous one has ended; list them in the order of the trading day")
	case s.inDay(s.begins) == before.inDay(before.match) && s.phase == record.Auction && before.phase == record.Auction:
		return errors.New("an auction must not begin at the previous auction's match time, or that match would be skipped: leave a minute between them")
	}
	return nil
}

func (f *Session) session() (s session, err error) {
	s.night, s.phase = f.Night, record.Continuous
	span, field := f.Continuous, "continuous"
	if f.Auction != "" {
		s.phase, span, field = record.Auction, f.Auction, "auction"
	}
	from, to, _ := strings.Cut(span, "-")
	switch {
	case (f.Auction == "") == (f.Continuous == ""):
		return s, errors.New("give either auction or continuous, such as {continuous: \"09:30-11:30\"}")
	case f.Match != "" && f.Auction == "":
		return s, errors.New("match: only an auction has one")
	}
	begins, ok := minuteOf(from)
	ends, ok2 := minuteOf(to)
	if !ok || !ok2 || begins == dayMinutes {
		return s, fmt.Errorf("%s: %q is not a time range such as \"09:30-11:30\"", field, span)
	}
	s.begins, s.ends = begins, ends
	if s.match = ends; f.Match != "" {
		if s.match, ok = minuteOf(f.Match); !ok {
			return s, fmt.Errorf("match: %q is not a time such as \"09:30\"", f.Match)
		}
	}
	if s.night && s.ends <= s.begins {
		s.ends += dayMinutes
	}
	if s.night && s.match < s.begins {
		s.match += dayMinutes
	}
	if s.ends <= s.begins || s.match < s.ends {
		return s, fmt.Errorf("%s: %q ends before it begins, or after its match; only a session with night: true may continue past midnight", field, span)
	}
	return s, nil
}

// minuteOf reads a time such as "09:30", up to "24:00".
func minuteOf(s string) (minute int, ok bool) {
	if s == "24:00" {
		return dayMinutes, true
	}
	t, err := time.Parse("15:04", s)
	return t.Hour()*60 + t.Minute(), err == nil
}

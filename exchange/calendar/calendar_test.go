package calendar

import (
	"strings"
	"testing"
	"time"
)

// futures have a night session.
func futures() File {
	return File{
		TimeZone: "Asia/Shanghai", DaysOff: []string{"2025-01-28", "2025-01-29", "2025-01-30", "2025-01-31", "2025-02-03", "2025-02-04"},
		Sessions: []Session{
			{Auction: "20:55-20:59", Match: "21:00", Night: true},
			{Continuous: "21:00-02:30", Night: true},
			{Continuous: "09:00-11:30"},
			{Continuous: "13:30-14:57"},
			{Auction: "14:57-15:00"},
		},
	}
}

func TestPhases(t *testing.T) {
	f := futures()
	c, err := f.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []struct{ time, want string }{
		{"2025-01-02 08:00", "closed, continuous at 2025-01-02 09:00"}, // Thursday
		{"2025-01-02 09:00", "continuous, closed at 2025-01-02 11:30"},
		{"2025-01-02 11:30", "closed, continuous at 2025-01-02 13:30"},
		{"2025-01-02 14:57", "auction, closed at 2025-01-02 15:00"}, // the auction matches at its end
		{"2025-01-02 15:00", "closed, auction at 2025-01-02 20:55"},
		{"2025-01-02 20:56", "auction, match at 2025-01-02 20:59"},
		{"2025-01-02 20:59", "match, continuous at 2025-01-02 21:00"},
		{"2025-01-03 02:29", "continuous, closed at 2025-01-03 02:30"},
		{"2025-01-03 22:00", "continuous, closed at 2025-01-04 02:30"}, // Friday night belongs to Monday
		{"2025-01-04 02:30", "closed, continuous at 2025-01-06 09:00"},
		{"2025-01-27 16:00", "closed, continuous at 2025-02-05 09:00"}, // no night before a holiday
		{"2025-01-31 22:00", "closed, continuous at 2025-02-05 09:00"},
	} {
		if got := phaseAt(t, c, at.time); got != at.want {
			t.Errorf("%s: %s, want %s", at.time, got, at.want)
		}
	}
	var none *Calendar
	if none.At(1) != (Phase{}) {
		t.Error("without a calendar there are phases")
	}
}

// A week of trading begins on Sunday evening, and ends on Friday afternoon.
func TestNightsOnEves(t *testing.T) {
	f := File{
		TimeZone: "America/Chicago", DaysOff: []string{"2020-04-10"}, Eves: true,
		Sessions: []Session{{Continuous: "17:00-16:00", Night: true}},
	}
	c, err := f.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	for at, want := range map[string]string{
		"2020-04-19 16:59": "closed, continuous at 2020-04-19 17:00", // Sunday
		"2020-04-19 17:00": "continuous, closed at 2020-04-20 16:00",
		"2020-04-20 13:30": "continuous, closed at 2020-04-20 16:00", // oil trades below zero
		"2020-04-20 16:30": "closed, continuous at 2020-04-20 17:00",
		"2020-04-17 17:30": "closed, continuous at 2020-04-19 17:00", // Friday
		"2020-04-09 17:30": "closed, continuous at 2020-04-12 17:00", // the eve of Good Friday
	} {
		if got := phaseAt(t, c, at); got != want {
			t.Errorf("%s: %s, want %s", at, got, want)
		}
	}
}

func phaseAt(t *testing.T, c *Calendar, at string) string {
	t.Helper()
	when, err := time.ParseInLocation("2006-01-02 15:04", at, c.zone)
	if err != nil {
		t.Fatal(err)
	}
	p := c.At(when.UnixNano())
	return p.Now.String() + ", " + p.Next.String() + " at " + time.Unix(0, p.Ends).In(c.zone).Format("2006-01-02 15:04")
}

func TestTheTradingDayAfter(t *testing.T) {
	f := futures()
	c, err := f.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	f.Weekends = true
	always, err := f.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	for _, day := range []struct{ day, futures, always, none uint32 }{
		{20250102, 20250103, 20250103, 20250103},
		{20250103, 20250106, 20250104, 20250106}, // Friday
		{20250127, 20250205, 20250201, 20250128}, // holidays
		{20251231, 20260101, 20260101, 20260101},
	} {
		if a, b, d := c.DayAfter(day.day), always.DayAfter(day.day), (*Calendar)(nil).DayAfter(day.day); a != day.futures || b != day.always || d != day.none {
			t.Errorf("after %d: %d, %d with weekends, %d without a calendar", day.day, a, b, d)
		}
	}
}

// A calendar can describe round-the-clock trading, and it follows daylight saving time.
func TestAllDayAndSummer(t *testing.T) {
	always := File{TimeZone: "UTC", Weekends: true, Sessions: []Session{{Continuous: "00:00-24:00"}}}
	c, err := always.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	if p := c.At(time.Date(2025, 1, 4, 0, 0, 0, 0, time.UTC).UnixNano()); p != (Phase{}) {
		t.Errorf("trading at all times is %+v", p)
	}
	york := File{TimeZone: "America/New_York", Sessions: []Session{{Continuous: "09:30-16:00"}}}
	if c, err = york.Calendar(); err != nil {
		t.Fatal(err)
	}
	for month, hour := range map[time.Month]int{time.January: 14, time.July: 13} {
		p := c.At(time.Date(2025, month, 2, 1, 0, 0, 0, time.UTC).UnixNano())
		if want := time.Date(2025, month, 2, hour, 30, 0, 0, time.UTC).UnixNano(); p.Ends != want {
			t.Errorf("%s: trading begins at %v", month, time.Unix(0, p.Ends).UTC())
		}
	}
}

func TestCalendarsThatCanNotBe(t *testing.T) {
	for says, change := range map[string]func(*File){
		"time_zone: missing":                         func(f *File) { f.TimeZone = "" },
		"time_zone: unknown time zone Mars":          func(f *File) { f.TimeZone = "Mars" },
		"days_off[1]: \"2025-13-01\"":                func(f *File) { f.DaysOff[1] = "2025-13-01" },
		"sessions: none":                             func(f *File) { f.Sessions = nil },
		"sessions[2]: continuous: \"9-11\"":          func(f *File) { f.Sessions[2].Continuous = "9-11" },
		"sessions[2]: continuous: \"11:30-09:00\"":   func(f *File) { f.Sessions[2].Continuous = "11:30-09:00" },
		"sessions[2]: give either":                   func(f *File) { f.Sessions[2].Auction = "09:00-09:10" },
		"sessions[2]: match: only an auction":        func(f *File) { f.Sessions[2].Match = "11:31" },
		"sessions[4]: match: \"15\"":                 func(f *File) { f.Sessions[4].Match = "15" },
		"sessions[4]: auction: \"14:57-15:00\" ends": func(f *File) { f.Sessions[4].Match = "14:58" },
		"sessions[3]: it begins before":              func(f *File) { f.Sessions[3].Continuous = "11:00-14:57" },
		"sessions[4]: an auction must not":           func(f *File) { f.Sessions[3] = Session{Auction: "14:50-14:57"} },
		"sessions[4]: night:":                        func(f *File) { f.Sessions[4].Night = true },
		"sessions: the last one ends after":          func(f *File) { f.Sessions[4].Auction = "14:57-20:56" },
	} {
		f := futures()
		change(&f)
		if _, err := f.Calendar(); err == nil || !strings.HasPrefix(err.Error(), says) {
			t.Errorf("%v, want %s", err, says)
		}
	}
}

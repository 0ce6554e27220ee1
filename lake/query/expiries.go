package query

// Another engine's day lasts until its daily settlement. Once all instruments of the last settled day have expired, no
// settlement is due, and the calendar divides the days again.

import (
	"context"
	"math"
	"slices"
	"sort"

	"github.com/countinghouse/countinghouse/lake/query/internal/clock"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// milestone is a settlement or a delisting of another engine's instrument.
type milestone struct {
	instrument record.Symbol
	seq        uint64
	at         int64 // in microseconds since 1970
	date       int64 // that a settlement names; noDate for a delisting
	isExpiry   bool  // a final settlement or a delisting
}

const noDate = math.MinInt64

// lastBegun returns the index of the last day whose first settlement is at or before a time, or -1.
func (days settledDays) lastBegun(t int64) int {
	return sort.Search(len(days), func(i int) bool { return days[i].firstAt > t }) - 1
}

// hasRoomAfter reports whether a date after days[i] is without a daily settlement. Only then do expiries matter.
func (days settledDays) hasRoomAfter(i int) bool {
	return i >= 0 && (i+1 == len(days) || days[i+1].date > days[i].date+1)
}

// markExpiries sets calendarFrom in the days whose instruments all expired before the next day's settlement.
func (days settledDays) markExpiries(milestones []milestone, through uint64) {
	type instrumentOfDay struct {
		day        int
		instrument record.Symbol
	}
	expiryDates := make(map[instrumentOfDay]int64)
	for _, m := range milestones {
		if !m.isExpiry || m.seq > through {
			continue
		}
		key := instrumentOfDay{days.lastBegun(m.at), m.instrument}
		date := min(m.date, clock.Date(m.at)+1) // it may be mistyped
		earlier, isKnown := expiryDates[key]
		if !isKnown || earlier == noDate {
			expiryDates[key] = date
		}
	}
	if len(expiryDates) == 0 {
		return
	}
	goesOn := make([]bool, len(days))
	for _, m := range milestones {
		i := days.lastBegun(m.at)
		if m.isExpiry || m.seq > through || i < 0 || m.date != days[i].date || goesOn[i] {
			continue
		}
		date, hasExpired := expiryDates[instrumentOfDay{i, m.instrument}]
		goesOn[i] = !hasExpired
		days[i].calendarFrom = max(days[i].calendarFrom, days[i].date+1, date)
		if goesOn[i] {
			days[i].calendarFrom = 0
		}
	}
}

// foreignDayAt is dayAt for another engine. A day of the calendar that has ended keeps its records.
func (days settledDays) foreignDayAt(t int64) int64 {
	next := sort.Search(len(days), func(i int) bool { return days[i].ends >= t })
	date := clock.Date(t)
	isSettlementDue := next > 0 && days[next-1].calendarFrom == 0
	isSettledToday := next < len(days) && date >= clock.Date(days[next].firstAt)
	if isSettlementDue || isSettledToday {
		return days.dayAt(t)
	}
	if next > 0 {
		date = max(date, days[next-1].calendarFrom)
	}
	return min(date, days.dayAt(t))
}

// learnExpiries reads the files of a lake whose milestones matter.
func (cl *cluster) learnExpiries(ctx context.Context, s *lakeState) error {
	if !s.facts.foreign {
		return nil
	}
	days := s.facts.settledThrough(math.MaxInt64)
	for _, t := range []*tables.Table{tables.Settlements, tables.TradingStates} {
		for f, err := range s.files[t].Each(ctx, nil) {
			if err != nil {
				return err
			}
			first, last, _ := f.Range("time")
			matters := false
			for day := days.lastBegun(first); day <= days.lastBegun(last); day++ {
				matters = matters || days.hasRoomAfter(day)
			}
			if !matters || s.read[f.Path] != nil {
				continue
			}
			err := cl.learnFile(ctx, s, t, &f)
			if err != nil {
				return err
			}
		}
	}
	if s.facts.daysErr == nil && len(days) > 0 {
		s.facts.daysErr = s.facts.quotesErr // the damaged file has delistings
	}
	return nil
}

// forgetMilestones drops those up to a global sequence number, which the lake has. k may be nil.
func (k *facts) forgetMilestones(through uint64) {
	if k != nil {
		k.milestones = slices.DeleteFunc(k.milestones, func(m milestone) bool { return m.seq <= through })
	}
}

package tradefile

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A day of futures begins on the evening before, and files give that evening the trading day's date. Weekends and holidays
// hide which evening it was, so such a file is refused.

const eveningHour, morningHour = 20, 11

// nights follows the times of day that have got their date from a column or a flag.
type nights struct {
	wall          time.Time             // of the row, as the file spells it; zero if the time has its own date
	last          map[string]*time.Time // by instrument
	forward, back int                   // steps from row to row, but for those past midnight
	eveningLine   int                   // the first in an evening
	midnightLine  int                   // the first that follows an evening with the morning of the same date
}

func (n *nights) note(instrument string, line int) {
	if n.wall.IsZero() {
		return
	}
	if n.eveningLine == 0 && n.wall.Hour() >= eveningHour {
		n.eveningLine = line
	}
	last := n.last[instrument]
	if last == nil {
		n.last[strings.Clone(instrument)] = new(n.wall)
		return
	}
	switch {
	case n.wall.After(*last):
		n.forward++
	case n.wall.Equal(*last):
	case !passesMidnight(*last, n.wall):
		n.back++
	case n.midnightLine == 0:
		n.midnightLine = line
	}
	*last = n.wall
}

func passesMidnight(from, to time.Time) bool {
	return from.Hour() >= eveningHour && to.Hour() <= morningHour && from.Sub(to) < 24*time.Hour
}

// checkNights lets a file pass that is in no order, or has its newest rows first.
func (r *reader) checkNights() error {
	const advice = "If a column has the calendar's dates, give --columns date=HEADING. Otherwise correct the dates of the night's rows"
	n, c := &r.nights, r.columns
	isWrapped := n.midnightLine > 0 && n.back*10 <= n.forward
	hasTradingDays := slices.Contains([]string{"tradingday", "交易日"}, cellOf(c.keys, c.at[date]))
	switch {
	case isWrapped && !r.Has(date):
		return fmt.Errorf("line %d: the times of day pass midnight, so no one --date fits: split the file before this line", n.midnightLine)
	case isWrapped:
		return fmt.Errorf("line %d: the times pass midnight but the date stays, so it is a trading day that begins the evening before. %s. If the dates are right, sort the rows", n.midnightLine, advice)
	case hasTradingDays && n.eveningLine > 0:
		return fmt.Errorf("line %d: an evening belongs to the next trading day, so %.40q is not its date. If a column has the calendar's dates, give --columns date=HEADING. If this one has, rename it to date",
			n.eveningLine, c.names[c.at[date]])
	}
	return nil
}

package tradefile

import (
	"fmt"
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
	midnightLine  int                   // the first that follows an evening with the morning of the same date
}

func (n *nights) note(instrument string, line int) {
	if n.wall.IsZero() {
		return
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

// check lets a file pass that is in no order, or has its newest rows first.
func (n *nights) check() error {
	if n.midnightLine == 0 || n.back*10 > n.forward {
		return nil
	}
	return fmt.Errorf("line %d: the times of day pass midnight but the date stays, as in a trading day that begins the evening before. If a column has the calendar's dates, "+
		"give --columns date=COLUMN. Otherwise correct the dates of the night's rows, or split the file before this line. If the dates are right, sort the rows", n.midnightLine)
}

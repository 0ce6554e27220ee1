package desk

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/table"
)

var (
	// dayHeading matches the table.Key of a column that has the trading day.
	dayHeading = regexp.MustCompile(`^((trade|trading|trad|business|biz)?(date|day|dt)|timestamp|交易日|交易日期|日期)$`)
	// dayLayouts has both orders of day and month.
	dayLayouts = []string{
		"20060102", "2006-1-2", "2006/1/2", "2006.1.2", "2006年1月2日", "2-Jan-2006", "2-Jan-06", "2.1.2006", "2.1.06",
		"2/1/2006", "1/2/2006", "2/1/06", "1/2/06", "2-1-2006", "1-2-2006",
	}
	timeOfDay = regexp.MustCompile(`[ T]+\d+:\d.*`)
)

// datesMax is how many dates of a file are remembered.
const datesMax = 1000

// dates are the different cells in which a file of prices names its day.
type dates []string

// note adds those of a row.
func (d *dates) note(t *table.Reader) {
	for heading, cell := range t.Others() {
		if cell = timeOfDay.ReplaceAllString(cell, ""); len(*d) < datesMax && dayHeading.MatchString(table.Key(heading)) && !slices.Contains(*d, cell) && len(readings(cell)) > 0 {
			*d = append(*d, strings.Clone(cell))
		}
	}
}

// readings returns the days that a text can mean, as yyyymmdd.
func readings(text string) (days []uint32) {
	for _, layout := range dayLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			days = append(days, dayOf(t))
		}
	}
	return days
}

func dayOf(t time.Time) uint32 { return uint32(t.Year()*10_000 + int(t.Month())*100 + t.Day()) }

// other returns one of the dates if none of them can mean day, or else "".
func (d dates) other(day uint32) string {
	if len(d) == 0 || slices.ContainsFunc(d, func(text string) bool { return slices.Contains(readings(text), day) }) {
		return ""
	}
	return d[0]
}

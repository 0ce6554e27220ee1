package table

import (
	"math"
	"strings"
	"time"
)

const (
	// stepBackMax is how much earlier than the rows above it a row may be.
	stepBackMax = time.Minute
	// datedDigits is the fewest digits of a Unix time in seconds that is taken as such; that is March 1973.
	datedDigits = 9
	// earliest is the beginning of 1990. Digits such as 143000000 for 14:30, or 202501311430, would be Unix times before it.
	earliest = 631_152_000 * int64(time.Second)
)

// unitDecimals returns the decimals that turn a Unix time into nanoseconds. From 1973 to 2262 its size shows whether it
// counts seconds, milliseconds, microseconds or nanoseconds. A smaller number counts milliseconds.
func (n Number) unitDecimals() int {
	if n.Magnitude() < datedDigits {
		return 6
	}
	return max(9-(n.Magnitude()-datedDigits)/3*3, 0)
}

// UnixNano returns a Unix time of any unit in nanoseconds, and whether it is one.
func (n Number) UnixNano() (int64, bool) {
	v, ok := n.scaled(n.unitDecimals(), math.MaxInt64)
	if n.Magnitude() >= datedDigits && int64(v) < earliest {
		return 0, false
	}
	// A small number with a fraction may count seconds after midnight, or a spreadsheet's days.
	return int64(v), ok && !n.Negative && (n.Magnitude() >= datedDigits || n.Decimals() == 0)
}

var dateSpelling = strings.NewReplacer(" UTC", "", " +", "+", " -", "-", " ", "T", "/", "-")

// Time reads a Unix time, or a date and time that begins with the year, as nanoseconds. Without a zone it is in UTC.
func (t *Reader) Time(column int) int64 {
	s := t.Text(column)
	if strings.Contains(s, ":") {
		for _, layout := range []string{time.RFC3339, "2006-1-2T15:04:05", "2006-1-2T15:04:05Z0700", "2006-1-2T15:04:05Z07"} {
			if at, err := time.Parse(layout, dateSpelling.Replace(s)); err == nil && at.Unix() >= 0 && at.Year() < 2262 {
				return at.UnixNano()
			}
		}
	} else if v, ok := t.Number(column).UnixNano(); ok {
		return v
	}
	t.Fail(column, "%.40q is neither a Unix time since 1990 nor written like 2025-01-31 09:30:00.25", s)
	return 0
}

// Clock reads a column of times that should not decrease.
type Clock struct {
	// Late counts the rows that were earlier than a row above them.
	Late int

	latest, previous int64
	forward, back    int // steps from one row to the next
}

// Read returns the row's time, or the latest time above it. A few rows may be late, as after a snapshot of the book. A file
// that is sorted in another way is an error.
func (c *Clock) Read(t *Reader, column int) int64 {
	at := t.Time(column)
	if at > c.previous {
		c.forward++
	} else if at < c.previous {
		c.back++
	}
	if early := time.Duration(c.latest - at); early > stepBackMax || c.back > c.forward {
		t.Fail(column, "%.40s is %v before a row above it; rows must be in the order they were received", t.Text(column), early)
	} else if early > 0 {
		c.Late++
	}
	c.previous, c.latest = at, max(c.latest, at)
	return c.latest
}

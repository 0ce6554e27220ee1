package writer

import (
	"fmt"
	"time"
)

// checkTime refuses a time that can only be a mistake, most often of units.
func checkTime(at time.Time) error {
	if isLikely(at.Unix()) {
		return nil
	}
	advice := "give Unix nanoseconds"
	if unit := mistakenUnit(at); unit != "" {
		advice = fmt.Sprintf("%d looks like %s: %s", at.UnixNano(), unit, advice)
	}
	return fmt.Errorf("%w: time %s is not between 1971 and now: %s", ErrInvalid, at.UTC().Format(time.RFC3339), advice)
}

func isLikely(unixSeconds int64) bool {
	const year1971, year2200 = 31_536_000, 7_258_118_400
	return year1971 <= unixSeconds && unixSeconds <= year2200
}

// mistakenUnit returns the unit in which a time's number of nanoseconds would be a likely time, or "".
func mistakenUnit(at time.Time) string {
	if at.UTC().Year() != 1970 {
		return ""
	}
	n := at.UnixNano()
	for _, unit := range []string{"seconds", "milliseconds", "microseconds"} {
		if isLikely(n) {
			return unit
		}
		n /= 1000
	}
	return ""
}

package span

import (
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
)

// intervals are the bar lengths. Bars longer than a day are not supported.
var intervals = map[string]time.Duration{
	"1m": time.Minute, "3m": 3 * time.Minute, "5m": 5 * time.Minute, "15m": 15 * time.Minute, "30m": 30 * time.Minute,
	"1h": time.Hour, "2h": 2 * time.Hour, "4h": 4 * time.Hour, "6h": 6 * time.Hour, "8h": 8 * time.Hour, "12h": 12 * time.Hour, "1d": 24 * time.Hour,
}

// Interval returns the length of a bar by its name.
func Interval(text string) (time.Duration, error) {
	if d := intervals[text]; d != 0 {
		return d, nil
	}
	return 0, errcode.Fail(errcode.Interval, "Invalid interval: %.10q: use 1m, 3m, 5m, 15m, 30m, 1h, 2h, 4h, 6h, 8h, 12h or 1d", text)
}

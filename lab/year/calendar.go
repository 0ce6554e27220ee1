package year

import (
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// products are futures with a contract for each month. The two nearest months are traded.
var products = []struct{ name, terms string }{
	{"IF", `multiplier: "300", reference_price: "3921.4", position_limit: 5000`},
	{"IC", `multiplier: "200", reference_price: "5800.0", position_limit: 1200`},
	{"IH", `multiplier: "300", reference_price: "2662.8", position_limit: 1200`},
}

const (
	firstYear  = 2026
	monthsOpen = 2 // contract months that are traded at the same time
)

// tradingDays returns the first n weekdays, starting on January 1 of firstYear.
func tradingDays(n int) []time.Time {
	days := make([]time.Time, 0, n)
	for day := time.Date(firstYear, time.January, 1, 0, 0, 0, 0, time.UTC); len(days) < n; day = day.AddDate(0, 0, 1) {
		if day.Weekday() != time.Saturday && day.Weekday() != time.Sunday {
			days = append(days, day)
		}
	}
	return days
}

// lastTradingDay returns the third Friday of a month, counted from the first year's January.
func lastTradingDay(month int) time.Time {
	first := time.Date(firstYear, time.January+time.Month(month), 1, 0, 0, 0, 0, time.UTC)
	return first.AddDate(0, 0, (int(time.Friday-first.Weekday())+7)%7+14)
}

// nearest returns the first month whose contracts are traded on a day.
func nearest(day time.Time) (month int) {
	for lastTradingDay(month).Before(day) {
		month++
	}
	return month
}

func contract(product string, month int) string {
	return product + lastTradingDay(month).Format("0601")
}

// streams returns the names of all streams that are needed up to the day last, except the series.
func streams(last time.Time) []string {
	names := []string{record.AccountStream}
	for month := range nearest(last) + monthsOpen {
		for _, p := range products {
			names = append(names, contract(p.name, month))
		}
	}
	return names
}

// instrumentFile returns the instrument file for a day: the contracts of the monthsOpen nearest months, and its series.
func instrumentFile(day time.Time, series []string) string {
	var b strings.Builder
	b.WriteString("currency: CNY\nminor_unit: \"0.01\"\ninstruments:\n")
	for month := nearest(day); month < nearest(day)+monthsOpen; month++ {
		for _, p := range products {
			fmt.Fprintf(&b, `- {name: %s, last_trading_day: %q, tick: "0.2", long_margin: "0.12", short_margin: "0.12", closing: today-first, `+
				`fees: {per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}, price_limit: "0.10", max_order_volume: 20, %s}`+"\n",
				contract(p.name, month), lastTradingDay(month).Format(time.DateOnly), p.terms)
		}
	}
	for _, name := range series {
		fmt.Fprintf(&b, `- {name: %s, last_trading_day: %q, tick: "0.2", long_margin: "0.12", short_margin: "0.12", `+
			`fees: {per: lot, open: "1", close: "1", close_today: "1"}, price_limit: "0.10", max_order_volume: 20, %s}`+"\n",
			name, day.Format(time.DateOnly), products[0].terms)
	}
	return b.String()
}

// number returns a day as yyyymmdd.
func number(day time.Time) uint32 {
	return uint32(day.Year()*10_000 + int(day.Month())*100 + day.Day())
}

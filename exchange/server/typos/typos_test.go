package typos

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

func TestFind(t *testing.T) {
	x := record.MustSymbol("X")
	listed := []core.InstrumentView{{Terms: order.Instrument{Symbol: x, TickSize: 1, TickValue: 1, LowerLimit: 90, UpperLimit: 110, MaxOrderVolume: 1}}}
	calendars := map[record.Symbol]*calendar.Calendar{x: {}}
	for _, c := range []struct {
		day, last uint32
		calendars map[record.Symbol]*calendar.Calendar
		final     int64
		says      string
	}{
		{20261228, 0, nil, 0, ""},
		{20261228, 20261225, calendars, 0, ""},
		{20260224, 20260213, calendars, 0, ""}, // after the Spring Festival
		{20271228, 20261225, calendars, 0, "368 days after 20261225"},
		{20261226, 20261225, calendars, 0, "no trading day"},
		{20261226, 20261225, nil, 0, ""},
		{20261299, 20261225, calendars, 0, ""}, // not a valid date
		{20261228, 20261225, nil, 129, ""},
		{20261228, 20261225, nil, 150, "final price 150 is far beyond the daily limits, 90 to 110"},
		{20261228, 20261225, nil, 10, "far beyond"},
	} {
		prices := []core.SettlementPrice{{Instrument: x, Price: 100}}
		if c.final != 0 {
			prices[0].Final = order.FinalPrice{Units: c.final}
		}
		err := Find(c.day, c.last, c.calendars, listed, prices)
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

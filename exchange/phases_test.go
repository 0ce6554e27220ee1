package exchange

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/phases"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

func awaitPhase(t *testing.T, x *Exchange, in record.Symbol, want record.Phase) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		view, _ := x.Router().Instrument(in)
		if view.Phase.Now == want {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s is in phase %s, want %s", in, view.Phase.Now, want)
		}
	}
}

// An instrument follows its calendar automatically. If an auction ends while no exchange runs, the next exchange matches it
// before it takes requests.
func TestInstrumentsFollowTheirCalendar(t *testing.T) {
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	file := calendar.File{TimeZone: "Asia/Shanghai", Sessions: []calendar.Session{{Auction: "09:25-09:29", Match: "09:30"}, {Continuous: "09:30-11:30"}}}
	c, err := file.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	config.Instruments.Calendars = phases.Calendars{symbols[0]: c}
	var clock atomic.Int64
	at := func(hour, minute int) { // in Shanghai
		clock.Store(time.Date(2025, 1, 2, hour-8, minute, 0, 0, time.UTC).UnixNano())
	}
	at(9, 26)
	config.Clock = clock.Load

	x := open(t, config)
	fund(t, x)
	buy := core.NewOrder{Instrument: symbols[0], Account: 1, Side: record.Buy, Offset: record.Open, Price: 19607, Volume: 2}
	sell := buy
	sell.Account, sell.Side = 2, record.Sell
	for _, n := range []core.NewOrder{buy, sell} {
		if r := x.Router().Submit(&n); r.Status != core.Resting {
			t.Fatalf("in the auction: %+v", r)
		}
		n.Instrument, n.Price = symbols[1], 29000
		if r := x.Router().Submit(&n); r.Reason != risk.OK {
			t.Fatalf("without a calendar: %+v", r)
		}
	}
	if view, _ := x.Router().Instrument(symbols[1]); view.Volume != 2 {
		t.Errorf("%d lots were traded without a calendar", view.Volume)
	}
	closeDrained(t, x)

	at(9, 31)
	x = open(t, config)
	if view, _ := x.Router().Instrument(symbols[0]); view.Phase.Now != record.Continuous || view.Volume != 2 {
		t.Errorf("after the auction: %+v", view)
	}
	at(11, 30)
	awaitPhase(t, x, symbols[0], record.Closed)
	if r := x.Router().Submit(&buy); r.Reason != risk.WrongPhase {
		t.Errorf("after the last session: %+v", r)
	}
	mustRebuild(t, storage.Map(), closeDrained(t, x))
}

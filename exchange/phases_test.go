package exchange

import (
	"path/filepath"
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

// withHours is contracts, but the last one has an auction from 09:00 to 09:10, UTC, and trades until 11:00.
func withHours(names ...string) string {
	return contracts(names...) + `    calendar: hours
calendars:
  hours:
    time_zone: UTC
    sessions: [{auction: "09:00-09:10"}, {continuous: "09:10-11:00"}]
`
}

// inAuction starts an exchange whose IF2501 has crossed orders in its auction. at sets the clock.
func inAuction(t *testing.T, config *Config, file contractFile) (x *Exchange, at func(hour, minute int)) {
	t.Helper()
	clock := new(atomic.Int64)
	at = func(hour, minute int) { clock.Store(time.Date(2025, 1, 2, hour, minute, 0, 0, time.UTC).UnixNano()) }
	at(9, 5)
	file.write(withHours("IC2501", "IF2501"))
	config.Clock, config.InstrumentFile = clock.Load, file.path
	x = open(t, *config)
	fund(t, x)
	for account, side := range map[uint64]record.Side{1: record.Buy, 2: record.Sell} {
		if r := x.Router().Submit(&core.NewOrder{Instrument: symbols[0], Account: account, Side: side, Offset: record.Open, Price: 19607, Volume: 1}); r.Status != core.Resting {
			t.Fatalf("%+v", r)
		}
	}
	return x, at
}

func mustCollect(t *testing.T, x *Exchange) {
	t.Helper()
	if view, _ := x.Router().Instrument(symbols[0]); view.Phase.Now != record.Auction || view.Volume != 0 {
		t.Fatalf("%s, %d lots traded; want the auction to go on", view.Phase.Now, view.Volume)
	}
}

// A contract with orders or positions stays listed when the file loses it. It must not trade around the clock then.
func TestARemovedContractKeepsItsHours(t *testing.T) {
	config, file := testConfig(t, startStorage(t, 1).Map()), contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	x, at := inAuction(t, &config, file)
	file.write(contracts("IC2501", "IH2501"))
	awaitListed(t, x, "IC2501", "IF2501", "IH2501")
	if stale := x.Config().Instruments.Calendars; len(stale) > 0 { // settlements are checked against them
		t.Errorf("the calendars of the start are still in force: %v", stale)
	}
	x.phases.Follow(x.Router())
	mustCollect(t, x)
	at(9, 10)
	awaitPhase(t, x, symbols[0], record.Continuous)
	closeDrained(t, x)

	x = open(t, config) // it knows only when the phase ends
	at(11, 0)
	awaitPhase(t, x, symbols[0], record.Closed)
}

// A standby knows nothing of the contracts that came after its start, if the file is faulty when it takes over.
func TestATakeoverWithAFaultyFileEndsNoAuction(t *testing.T) {
	m, file := startStorage(t, 1).Map(), contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	active, passive := testConfig(t, m), testConfig(t, m)
	x, _ := inAuction(t, &active, file)
	closeDrained(t, x)
	file.write("instruments: [")
	passive.Clock, passive.InstrumentFile = active.Clock, file.path
	passive.Instruments.Instruments = passive.Instruments.Instruments[1:]
	s := follow(t, passive)
	caughtUp(t, s, x.Published())
	y, err := s.TakeOver(t.Context(), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	mustCollect(t, y)
}

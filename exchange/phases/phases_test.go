package phases

import (
	"log/slog"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/record"
)

// kept is an exchange with one instrument, which follows a calendar: an auction from 09:00 to 09:10, and trading until 15:00.
type kept struct {
	t         *testing.T
	scheduler Scheduler
	router    *router.Router
	sink      *gateway.Memory
	terms     order.Instrument
	now       int64
}

func at(day, hour, minute int) int64 {
	return time.Date(2025, 1, day, hour, minute, 0, 0, time.UTC).UnixNano()
}

func keep(t *testing.T, now int64) *kept {
	t.Helper()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	file := calendar.File{TimeZone: "UTC", Sessions: []calendar.Session{{Auction: "09:00-09:10"}, {Continuous: "09:10-15:00"}}}
	c, err := file.Calendar()
	if err != nil {
		t.Fatal(err)
	}
	k := &kept{t: t, sink: gateway.NewMemory(1<<10, 0), terms: set.Instruments[0], now: now}
	set.Calendars = Calendars{k.terms.Symbol: c}
	k.scheduler.Set(&set)
	ex := core.New(gateway.New(k.sink, gateway.Options{HeadroomRecords: 8}))
	ex.Follow(&k.scheduler)
	k.scheduler.Begin(ex, now, slog.New(slog.DiscardHandler))
	k.router = router.New(func() int64 { return k.now })
	k.router.Start(ex)
	if _, err := k.router.ListInstrument(k.terms); err != nil {
		t.Fatal(err)
	}
	for id := range uint64(2) {
		k.router.OpenAccount(id + 1)
		k.router.Deposit(id+1, 1e9, 0)
	}
	return k
}

func (k *kept) phase() record.Phase {
	view, _ := k.router.Instrument(k.terms.Symbol)
	return view.Phase.Now
}

func (k *kept) order(account uint64, side record.Side) core.Result {
	return k.router.Submit(&core.NewOrder{Instrument: k.terms.Symbol, Account: account, Side: side, Offset: record.Open, Price: k.terms.LowerLimit + 9, Volume: 1})
}

// replayed checks that the records lead to the same exchange.
func (k *kept) replayed() {
	k.t.Helper()
	p := core.NewReplayer()
	for _, r := range k.sink.Records() {
		if err := p.Apply(&r); err != nil {
			k.t.Fatal(err)
		}
	}
	state, _ := k.router.State()
	if diff := state.Diff(p.State()); diff != nil {
		k.t.Errorf("the replayed exchange differs: %v", diff)
	}
}

// An instrument that is listed outside trading hours takes no order, even before the scheduler first runs.
func TestListedInItsPhase(t *testing.T) {
	k := keep(t, at(2, 8, 0))
	if k.phase() != record.Closed || k.order(1, record.Buy).Status != core.Refused {
		t.Errorf("listed in phase %s", k.phase())
	}
	k.replayed()
}

// An auction whose end was missed is still matched, even if the next auction has begun collecting orders.
func TestNoAuctionIsMissed(t *testing.T) {
	k := keep(t, at(2, 9, 5))
	for account, side := range []record.Side{record.Buy, record.Sell} {
		if res := k.order(uint64(account+1), side); res.Status != core.Resting {
			t.Fatalf("in the auction: %+v", res)
		}
	}
	k.now = at(3, 9, 5)
	if left := k.scheduler.Follow(k.router); left != retryEvery {
		t.Errorf("the scheduler looks again after %s", left)
	}
	view, _ := k.router.Instrument(k.terms.Symbol)
	if view.Volume != 1 || view.Phase.Now != record.Auction || view.Phase.Ends != at(3, 9, 10) {
		t.Errorf("on the next day: %+v", view)
	}
	k.replayed()
}

// The exchange's clock stands still after the system clock is set back. The scheduler must not spin meanwhile.
func TestNoBusyLoop(t *testing.T) {
	k := keep(t, at(2, 9, 10)-1)
	if left := k.scheduler.Follow(k.router); left < time.Millisecond {
		t.Errorf("the scheduler looks again after %s", left)
	}
}

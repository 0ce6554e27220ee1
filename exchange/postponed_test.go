package exchange

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
)

// heldUp is an exchange whose instrument file has a higher margin for one contract, and lacks another. Both changes
// wait for a day order.
type heldUp struct {
	*Exchange
	changed, removed record.Symbol
	dayOrders        []core.CancelOrder
	lasting          uint64 // a GTC order in the changed contract
}

const higherMargin = 150_000

func holdUp(t *testing.T) heldUp {
	t.Helper()
	config, file := testConfig(t, startStorage(t, 1).Map()), contractFile{t, filepath.Join(t.TempDir(), "instruments.yaml")}
	config.InstrumentFile = file.path
	file.write(contracts("IF2501", "IC2501"))
	x := heldUp{Exchange: open(t, config), changed: record.MustSymbol("IF2501"), removed: record.MustSymbol("IC2501")}
	fund(t, x.Exchange)
	x.lasting = x.bid(t, x.changed, record.GTC)
	for _, sym := range []record.Symbol{x.changed, x.removed} {
		x.dayOrders = append(x.dayOrders, core.CancelOrder{Instrument: sym, Account: 1, OrderID: x.bid(t, sym, record.GFD)})
	}
	file.write(strings.Replace(contracts("IF2501"), `long_margin: "0.12"`, `long_margin: "0.15"`, 1) +
		strings.SplitN(contracts("IH2501"), "instruments:\n", 2)[1])
	awaitListed(t, x.Exchange, "IF2501", "IC2501", "IH2501") // the other changes have been tried
	if x.hasNewMargin() {
		t.Fatal("the margin has changed under a day order")
	}
	return x
}

func (x heldUp) bid(t *testing.T, sym record.Symbol, tif record.TimeInForce) uint64 {
	t.Helper()
	view, _ := x.Router().Instrument(sym)
	res := x.Router().Submit(&core.NewOrder{
		Instrument: sym, Account: 1, Side: record.Buy, Offset: record.Open, Price: view.Terms.LowerLimit + 1, Volume: 1, TimeInForce: tif,
	})
	if res.Status != core.Resting {
		t.Fatalf("%+v", res)
	}
	return res.OrderID
}

func (x heldUp) hasNewMargin() bool {
	view, _ := x.Router().Instrument(x.changed)
	return view.Terms.LongMargin == higherMargin
}

// A successor makes such changes when it takes over, so an exchange that puts them off would differ from its standby.
func TestPostponedChangesFollowTheLastDayOrder(t *testing.T) {
	long.Scenario(t)
	x := holdUp(t)
	for _, c := range x.dayOrders {
		if res := x.Router().Cancel(&c); res.Reason != risk.OK {
			t.Fatalf("%+v", res)
		}
	}
	if !wait.Holds(postponedEveryMax/2, x.hasNewMargin) {
		t.Fatal("the old margin still applies")
	}
	awaitListed(t, x.Exchange, "IF2501", "IH2501")
}

// In a busy market, the next day order comes right after the settlement, and would keep the old terms for another day.
func TestPostponedTermsApplyBeforeTheFirstOrderOfTheNextDay(t *testing.T) {
	x := holdUp(t)
	settle(t, x.Exchange, 20250106)
	x.bid(t, x.changed, record.GFD)
	view, _ := x.Router().Instrument(x.changed)
	if lower, upper := view.Terms.LimitsOn(view.TradingDay, view.Settlement); !x.hasNewMargin() || view.Terms.LowerLimit != lower || view.Terms.UpperLimit != upper {
		t.Errorf("after a settlement at %d: %+v", view.Settlement, view.Terms)
	}
	if _, lives := x.Router().Order(x.changed, x.lasting); !lives {
		t.Error("the GTC order is gone")
	}
	awaitListed(t, x.Exchange, "IF2501", "IH2501")
	mustRebuild(t, x.config.Shards, closeDrained(t, x.Exchange))
}

func TestASettlementListsTheCloseOutsOfPostponedMargins(t *testing.T) {
	x := holdUp(t)
	view, _ := x.Router().Instrument(x.changed)
	for account, side := range map[uint64]record.Side{2: record.Buy, 3: record.Sell} {
		x.Router().Submit(&core.NewOrder{Instrument: x.changed, Account: account, Side: side, Offset: record.Open, Price: view.Terms.UpperLimit, Volume: 1})
	}
	account, _ := x.Router().Account(2)
	if res := x.Router().Withdraw(2, account.Available, 77); res.Reason != risk.OK {
		t.Fatalf("%+v", res)
	}
	var prices []core.SettlementPrice
	for _, v := range x.Router().Instruments() {
		prices = append(prices, core.SettlementPrice{Instrument: v.Terms.Symbol, Price: v.Terms.UpperLimit})
	}
	if res := x.Router().Settle(20250106, prices); !slices.Equal(res.CloseOut, []uint64{2}) {
		t.Errorf("%+v", res)
	}
}

func TestRetriesTakeASmallShareOfTheTime(t *testing.T) {
	for _, c := range []struct{ before, last, want time.Duration }{
		{50 * time.Microsecond, 60 * time.Microsecond, 50 * time.Millisecond},
		{50 * time.Microsecond, time.Second, 50 * time.Millisecond}, // held up once
		{20 * time.Millisecond, 10 * time.Millisecond, 10 * time.Second},
		{time.Second, time.Second, time.Minute},
	} {
		if got := retryAfter(c.before, c.last); got != c.want {
			t.Errorf("after comparisons of %v and %v: %v, want %v", c.before, c.last, got, c.want)
		}
	}
}

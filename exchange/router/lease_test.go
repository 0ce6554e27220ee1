package router

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// A router takes requests only while it holds its lease. If the lease expires during a request, the request is executed, and its
// sender is told to check the outcome.
func TestLease(t *testing.T) {
	e := core.New(gateway.New(gateway.NewMemory(1000, 0), gateway.Options{HeadroomRecords: -1}))
	if _, err := e.ListInstrument(1, terms()); err != nil {
		t.Fatal(err)
	}
	lease, pause := &Lease{}, time.Duration(0)
	r := New(func() int64 { // called in the middle of each request
		if pause > 0 { // the short lease begins here, so that it cannot run out before the request is taken
			lease.End()
			lease.Extend(time.Now().Add(pause / 2))
		}
		time.Sleep(pause)
		return 1
	})
	r.Bind(lease)
	r.Start(e)
	order := core.NewOrder{Instrument: record.MustSymbol("X"), Account: 1, Side: record.Buy, Offset: record.Open, Price: 1000, Volume: 1}
	requests := map[string]func() risk.Reason{
		"open":    func() risk.Reason { return r.OpenAccount(1).Reason },
		"deposit": func() risk.Reason { return r.Deposit(1, 1_000_000, 0).Reason },
		"order":   func() risk.Reason { return r.Submit(&order).Reason },
		"cancel": func() risk.Reason {
			return r.Cancel(&core.CancelOrder{Instrument: record.MustSymbol("X"), Account: 1, OrderID: 1}).Reason
		},
	}
	for _, name := range []string{"open", "deposit", "order", "cancel"} {
		lease.End()
		before := e.StateHash()
		if got := requests[name](); got != risk.Unavailable || e.StateHash() != before {
			t.Errorf("%s without a lease: %q", name, got)
		}
		lease.Extend(time.Now().Add(time.Minute))
		if got := requests[name](); got != risk.OK {
			t.Errorf("%s with a lease: %q", name, got)
		}
	}
	pause = 100 * time.Millisecond
	if got := r.Submit(&order); got.Reason != risk.Uncertain || got.Status != core.Refused || got.OrderID != 2 {
		t.Errorf("an order during which the lease ran out: %+v", got)
	}
	if e.LastOrderID() != 2 {
		t.Errorf("the last order is %d", e.LastOrderID())
	}
	if _, ok := r.Account(1); !ok {
		t.Error("queries need a lease")
	}
}

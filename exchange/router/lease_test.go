package router

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/lease"
)

// leased returns a router that calls during in the middle of each request.
func leased(t *testing.T, lease *lease.Lease, during func()) (*Router, *core.Exchange) {
	e := core.New(gateway.New(gateway.NewMemory(1000, 0), gateway.Options{HeadroomRecords: -1}))
	if _, err := e.ListInstrument(1, terms()); err != nil {
		t.Fatal(err)
	}
	r := New(func() int64 { during(); return 1 })
	r.Bind(lease)
	r.Start(e)
	return r, e
}

// A router takes requests only while it holds its lease. If the lease ends during a request, the request is executed, and its
// sender is told to check the outcome.
func TestLease(t *testing.T) {
	lease, during := &lease.Lease{}, func() {}
	r, e := leased(t, lease, func() { during() })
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
	during = lease.End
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

func TestAnAnswerWaitsForAnExpiredLease(t *testing.T) {
	extend := func(l *lease.Lease) { l.Extend(time.Now().Add(time.Second)) }
	for name, c := range map[string]struct {
		then  func(*lease.Lease, *Router)
		want  risk.Reason
		after time.Duration
	}{
		"renewed":                   {func(l *lease.Lease, _ *Router) { extend(l) }, risk.OK, 0},
		"renewed, then handed over": {func(l *lease.Lease, r *Router) { extend(l); r.Close(); l.End() }, risk.OK, 0},
		"ended":                     {func(l *lease.Lease, _ *Router) { l.End() }, risk.Uncertain, 0},
		"ended, then active again":  {func(l *lease.Lease, _ *Router) { l.End(); extend(l) }, risk.Uncertain, 0},
		"renewed by a stale answer": {func(l *lease.Lease, _ *Router) { l.Extend(time.Now()) }, risk.Uncertain, 3 * time.Second},
		"never renewed":             {func(*lease.Lease, *Router) {}, risk.Uncertain, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lease, stall := &lease.Lease{}, time.Duration(0)
				r, e := leased(t, lease, func() { time.Sleep(stall); stall = 0 })
				extend(lease)
				r.OpenAccount(1)
				r.Deposit(1, 1_000_000, 0)
				submit := func() core.Result {
					return r.Submit(&core.NewOrder{Instrument: record.MustSymbol("X"), Account: 1, Side: record.Buy, Offset: record.Open, Price: 1000, Volume: 1})
				}
				answer := make(chan core.Result, 1)
				stall = 2 * time.Second
				go func() { answer <- submit() }()
				time.Sleep(2 * time.Second)
				synctest.Wait()

				began := time.Now()
				if got := submit(); got.Reason != risk.Unavailable || len(answer) > 0 {
					t.Errorf("without a lease, the next order got %q, and the first %d answers", got.Reason, len(answer))
				}
				c.then(lease, r)
				if got := <-answer; got.Reason != c.want || time.Since(began) != c.after || got.OrderID != 1 || e.LastOrderID() != 1 {
					t.Errorf("after %v: %+v; want %q after %v", time.Since(began), got, c.want, c.after)
				}
			})
		})
	}
}

package router

import (
	"fmt"
	"reflect"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// crowd is the number of accounts, instruments and resting orders of crowded. It takes at least crowdSteps steps.
const crowd, crowdSteps = 3000, 10

var deep = terms().Symbol

// crowded returns a router whose orders all rest at one price, and belong to account 1.
func crowded(t *testing.T) *Router {
	r, listed := New(nil), terms()
	r.Start(core.New(gateway.New(endless{gateway.NewMemory(1<<15, 0)}, gateway.Options{})))
	listed.PositionLimit = 0
	for n := range uint64(crowd) {
		if _, err := r.ListInstrument(listed); err != nil {
			t.Fatal(err)
		}
		listed.Symbol = record.MustSymbol(fmt.Sprint("C", n))
		r.OpenAccount(n + 1)
		r.Deposit(n+1, 1<<40, 0)
		trade(t, r, record.Buy)
	}
	return r
}

func trade(t *testing.T, r *Router, side record.Side) {
	if res := r.Submit(&core.NewOrder{Instrument: deep, Account: uint64(side), Side: side, Offset: record.Open, Price: 1000, Volume: 1}); res.Reason != risk.OK {
		t.Errorf("%+v", res)
	}
}

func TestRequestsRunWhileADeepBookIsCopied(t *testing.T) {
	r, steps := crowded(t), uint64(0)
	want := r.ex.State()
	s, _ := r.PacedSnapshot(func() {
		steps++
		trade(t, r, record.Sell)
		trade(t, r, record.Buy)
		r.Cancel(&core.CancelOrder{Instrument: deep, Account: 1, OrderID: crowd - steps})
		r.Deposit(1, 1, 0)
	})
	if diff := want.Diff(s.State()); diff != nil || steps < 2*crowdSteps { // to copy the orders, and to join the copies
		t.Errorf("%d steps; %q", steps, diff)
	}
	s.Pause = nil
	s.Markets = s.Markets[:1]
	if allocs := testing.AllocsPerRun(1, func() { s.Hash() }); allocs > crowd/10 || s.Hash() != s.State().Hash() {
		t.Errorf("the hash is wrong, or takes %.0f allocations", allocs)
	}
}

func TestOrdersRunBetweenTheStepsOfLongQueries(t *testing.T) {
	r := crowded(t)
	list := func(results ...any) []any { return results }
	for name, query := range map[string]func(*core.Exchange) any{
		"LiveOrders":            func(e *core.Exchange) any { return list(e.LiveOrders(1, deep)) },
		"Orders":                func(e *core.Exchange) any { return e.Orders(deep, record.Buy) },
		"CloseOuts":             func(e *core.Exchange) any { return list(e.CloseOuts(0, 10)) },
		"AccountIDs":            func(e *core.Exchange) any { return e.AccountIDs() },
		"Instruments":           func(e *core.Exchange) any { return e.Instruments()[1:] },
		"Symbols":               func(e *core.Exchange) any { return e.Symbols() },
		"InstrumentsWithOrders": func(e *core.Exchange) any { return e.InstrumentsWithOrders(1) },
		"SelectInstruments": func(e *core.Exchange) any {
			page, _ := e.SelectInstruments(core.InstrumentQuery{Prefix: "C", Limit: crowd})
			return page.Views
		},
	} {
		want, steps := query(r.ex), 0
		r.ex.InSteps(func(work func()) {
			steps++
			trade(t, r, record.Sell)
			trade(t, r, record.Buy)
			work()
		}, func() {
			if same := reflect.DeepEqual(query(r.ex), want); !same || steps < crowdSteps {
				t.Errorf("%s took %d steps; same result: %t", name, steps, same)
			}
		})
	}
}

func TestLongQueriesBesideEachOther(t *testing.T) {
	r := crowded(t)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			trade(t, r, record.Buy)
			orders, _ := r.LiveOrders(1, deep)
			s, _ := r.Snapshot()
			_, _, ok := r.CloseOuts(0, 1)
			if len(orders) <= crowd || len(s.Markets[0].Bids) <= crowd || len(r.Instruments()) != crowd || len(r.AccountIDs()) != crowd || !ok {
				t.Error("a list is incomplete")
			}
			trade(t, r, record.Sell)
		})
	}
	wg.Wait()
}

package orders

import (
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

// The equity flow matches its documentation. Both the exchange and the bare book execute it as it was generated.
func TestEquity(t *testing.T) {
	for _, kind := range []scenario{static, wandering, flashCrash} {
		f, e, err := drawEquity(kind, 50_000, 50_000)
		if err != nil {
			t.Fatal(err)
		}
		kinds, ioc := map[orderflow.Kind]int{}, 0
		lowest, highest := int64(1<<62), int64(0)
		for _, r := range f.measured {
			if kinds[r.kind]++; r.kind == orderflow.Submit {
				lowest, highest = min(lowest, r.order.Price), max(highest, r.order.Price)
				if r.order.TimeInForce == record.IOC {
					ioc++
				}
			}
		}
		orders := float64(kinds[orderflow.Submit])
		if share := float64(e.filled) / float64(e.orders); share < 0.02 || share > 0.15 {
			t.Errorf("%s: %.3f of the orders have traded in full", kind, share)
		}
		if share := float64(ioc) / orders; share < 0.14 || share > 0.16 {
			t.Errorf("%s: %.3f are immediate or cancel", kind, share)
		}
		if share := float64(kinds[orderflow.Amend]) / orders; share < 0.14 || share > 0.2 {
			t.Errorf("%s: %.3f were amended", kind, share)
		}
		if width := highest - lowest; (width > 2*equityFarthest+equityCrash/2) != (kind == flashCrash) {
			t.Errorf("%s: prices from %d to %d", kind, lowest, highest)
		}
		if drift := e.middle - (e.terms.LowerLimit+e.terms.UpperLimit)/2; max(drift, -drift) > 20 || kind == flashCrash && highest-lowest < 2*equityFarthest+equityCrash*8/10 {
			t.Errorf("%s: the price ends %d ticks from its start, and went from %d to %d", kind, drift, lowest, highest)
		}
		for name, open := range map[string]opener{"exchange": openCore, "matching": openMatching} {
			s, err := open(f, "")
			if err != nil {
				t.Fatal(err)
			}
			if saturate(s, f.measured); s.refused() != 0 {
				t.Errorf("%s: %s answered %d requests otherwise", kind, name, s.refused())
			}
		}
	}
}

// In a long flow, a crash puts orders at the price limit. An amend beyond it would be refused, which ends the run.
func TestAmendsStayWithinThePriceLimits(t *testing.T) {
	_, e, err := drawEquity(static, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	for range 200 {
		e.plan(&request{order: core.NewOrder{Price: e.terms.LowerLimit}})
		e.plan(&request{order: core.NewOrder{Price: e.terms.UpperLimit}})
	}
	for _, p := range e.planned {
		if price := p.r.order.Price; price < e.terms.LowerLimit || price > e.terms.UpperLimit {
			t.Fatalf("an amend to %d; the limits are %d and %d", price, e.terms.LowerLimit, e.terms.UpperLimit)
		}
	}
}

package router

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// terms are those of an instrument X whose price may be 900 to 1100.
func terms() order.Instrument {
	return order.Instrument{
		Symbol: record.MustSymbol("X"), TickValue: 10, TickSize: 1, PriceLimit: 1000, LongMargin: 100_000, ShortMargin: 100_000,
		LowerLimit: 900, UpperLimit: 1100, MaxOrderVolume: 100, PositionLimit: 150,
	}
}

func TestRouterWithoutExchange(t *testing.T) {
	r := New(nil)
	x := record.MustSymbol("X")
	if res := r.Submit(&core.NewOrder{ClientOrderID: 4}); res.Reason != risk.Unavailable || res.ClientOrderID != 4 {
		t.Errorf("%+v", res)
	}
	if r.Cancel(&core.CancelOrder{}).Reason != risk.Unavailable || r.Amend(&core.AmendOrder{}).Reason != risk.Unavailable ||
		r.Deposit(1, 1, 0).Reason != risk.Unavailable || r.Settle(20250101, nil).Reason != risk.Unavailable {
		t.Error("a request was answered")
	}
	var refusal *risk.Error
	if _, err := r.ListInstrument(terms()); !errors.As(err, &refusal) || refusal.Reason != risk.Unavailable {
		t.Errorf("error %v", err)
	}
	if _, ok := r.Book(x, 1); ok || r.Instruments() != nil || r.Fanout() != nil {
		t.Error("a query was answered")
	}
	if r.Refused(risk.Unavailable) != 3 {
		t.Errorf("%d refusals counted, want 3 on the trading path", r.Refused(risk.Unavailable))
	}
}

// With many concurrent callers, every request is carried out exactly once, and the
// records rebuild the same state.
func TestRouterConcurrently(t *testing.T) {
	sink := gateway.NewMemory(1<<16, 0)
	ex := core.New(gateway.New(sink, gateway.Options{}))
	clock := int64(0)
	r := New(func() int64 { clock++; return clock % 50 }) // a clock that jumps back
	r.Start(ex)
	if _, err := r.ListInstrument(terms()); err != nil {
		t.Fatal(err)
	}
	x := record.MustSymbol("X")
	const callers, orders = 8, 300
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := make(map[uint64]bool)
	for c := range uint64(callers) {
		wg.Go(func() {
			r.OpenAccount(c + 1)
			r.Deposit(c+1, 1_000_000, 0)
			for i := range orders {
				n := core.NewOrder{Instrument: x, Account: c + 1, Side: record.Side(1 + c%2), Offset: record.Open, Price: 1000, Volume: 1}
				res := r.Submit(&n)
				if i%3 == 0 {
					r.Cancel(&core.CancelOrder{Instrument: x, Account: c + 1, OrderID: res.OrderID})
				}
				if i%50 == 0 {
					r.Account(c + 1)
					r.Book(x, 5)
					r.Totals()
				}
				mu.Lock()
				if res.OrderID != 0 && seen[res.OrderID] {
					t.Errorf("order id %d was given twice", res.OrderID)
				}
				seen[res.OrderID] = true
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if r.Close() != ex || r.Submit(&core.NewOrder{}).Reason != risk.Unavailable {
		t.Error("closed, but not shut")
	}
	last := int64(0)
	p := core.NewReplayer()
	for i := range sink.Records() {
		rec := &sink.Records()[i]
		if rec.Time < last {
			t.Fatalf("record %s goes back in time", rec)
		}
		last = rec.Time
		if err := p.Apply(rec); err != nil {
			t.Fatal(err)
		}
	}
	rebuilt, err := p.Finish(ex.Gateway())
	if err != nil {
		t.Fatal(err)
	}
	if diff := ex.State().Diff(rebuilt.State()); diff != nil {
		t.Fatalf("%v", diff)
	}
}

// An order that was triggered just before the previous exchange died is activated before any request.
func TestStartActivatesWhatWasElected(t *testing.T) {
	sink := gateway.NewMemory(1<<8, 0)
	before := New(nil)
	before.Start(core.New(gateway.New(sink, gateway.Options{HeadroomRecords: -1})))
	x := record.MustSymbol("X")
	if _, err := before.ListInstrument(terms()); err != nil {
		t.Fatal(err)
	}
	before.OpenAccount(1)
	before.Deposit(1, 1_000_000, 0)
	res := before.Submit(&core.NewOrder{Instrument: x, Account: 1, Side: record.Buy, Offset: record.Open, Price: 1000, Volume: 1, Trigger: record.Rise, TriggerPrice: 1000})
	if res.Status != core.Waiting {
		t.Fatalf("%+v", res)
	}
	s, _ := before.Snapshot()
	s.Markets[0].Stops[0].Elected = true
	p, err := core.Restore(s)
	if err != nil {
		t.Fatal(err)
	}
	ex, err := p.Finish(gateway.New(gateway.NewMemory(1<<8, s.GlobalSeq), gateway.Options{HeadroomRecords: -1}))
	if err != nil {
		t.Fatal(err)
	}
	after := New(nil)
	after.Start(ex)
	if bids := after.Orders(x, record.Buy); len(bids) != 1 || bids[0].ID != res.OrderID {
		t.Errorf("in the book: %+v", bids)
	}
}

// An exchange that takes over between the stop of a participant and the last cancel of its orders cancels the rest
// before it takes any request.
func TestStartFinishesAStop(t *testing.T) {
	x, acme := record.MustSymbol("X"), record.MustSymbol("acme")
	sink := gateway.NewMemory(1<<8, 0)
	before := core.New(gateway.New(sink, gateway.Options{HeadroomRecords: -1}))
	if _, err := before.ListInstrument(1, terms()); err != nil {
		t.Fatal(err)
	}
	before.OpenAccountOf(1, 1, acme)
	before.Deposit(1, 1, 1_000_000, 0)
	for _, trigger := range []record.Trigger{0, record.Rise} {
		n := core.NewOrder{Instrument: x, Account: 1, Side: record.Buy, Offset: record.Open, Price: 1000, Volume: 1, Trigger: trigger, TriggerPrice: 1000}
		if res := before.Submit(1, &n); res.Reason != risk.OK {
			t.Fatalf("%+v", res)
		}
	}
	known := len(sink.Records()) + 1 // with the stop, but without the cancels
	if _, canceled := before.Restrict(1, acme, 0, func(s *record.ParticipantState) { s.Operator = record.Stopped }); canceled != 2 {
		t.Fatalf("%d orders were cancelled", canceled)
	}
	p := core.NewReplayer()
	for i := range sink.Records()[:known] {
		if err := p.Apply(&sink.Records()[i]); err != nil {
			t.Fatal(err)
		}
	}
	ex, err := p.Finish(gateway.New(gateway.NewMemory(1<<8, uint64(known)), gateway.Options{HeadroomRecords: -1}))
	if err != nil {
		t.Fatal(err)
	}
	after := New(nil)
	after.Start(ex)
	if live, _ := after.LiveOrders(1, x); len(live) > 0 {
		t.Errorf("still live: %+v", live)
	}
	if res := after.Submit(&core.NewOrder{Instrument: x, Account: 1, Side: record.Buy, Offset: record.Open, Price: 1000, Volume: 1}); res.Reason != risk.StoppedByOperator {
		t.Errorf("a new order: %+v", res)
	}
}

// Each text id of a client is recorded once, before the request that uses it. A refused request records nothing.
func TestNames(t *testing.T) {
	sink := gateway.NewMemory(1<<10, 0)
	r := New(func() int64 { return 1 })
	r.Start(core.New(gateway.New(sink, gateway.Options{HeadroomRecords: -1})))
	if _, err := r.ListInstrument(terms()); err != nil {
		t.Fatal(err)
	}
	r.OpenAccount(1)
	r.Deposit(1, 1_000_000, 0)
	before, x := len(sink.Records()), record.MustSymbol("X")
	buy := func(id uint64, name string, price int64, trigger record.Trigger) core.Result {
		return r.Submit(&core.NewOrder{Instrument: x, Account: 1, ClientOrderID: id, Name: name, Side: record.Buy, Offset: record.Open, Price: price, Volume: 2, Trigger: trigger, TriggerPrice: 1050})
	}
	if res := buy(5, "refused", 2000, 0); res.Reason != risk.OutsideLimits {
		t.Fatal(res)
	}
	o := buy(6, "comes in", 1000, 0)
	buy(6, "comes in", 1000, 0) // once more: refused
	r.Amend(&core.AmendOrder{Instrument: x, Account: 1, OrderID: o.OrderID, ClientOrderID: 7, Name: "is amended", Volume: 1})
	r.Cancel(&core.CancelOrder{Instrument: x, Account: 1, OrderID: o.OrderID, ClientOrderID: 8, Name: "is cancelled"})
	buy(9, "waits", 1000, record.Rise)
	buy(10, "", 1000, 0)
	var got []string
	records := sink.Records()
	for i := before; i < len(records); i++ {
		what := records[i].Type.String()
		if b := records[i].OrderNamed(); records[i].Type == record.TypeOrderNamed {
			what = b.Text()
			if next := records[i+1].OrderInsert(); next.OrderID != b.OrderID || next.ClientOrderID != b.ClientOrderID || b.Account != 1 || records[i].Flags&record.FlagLast != 0 {
				t.Errorf("%v comes before %v", &records[i], &records[i+1])
			}
		}
		got = append(got, what)
	}
	want := "[comes in OrderInsert is amended OrderAmend is cancelled OrderCancel waits OrderInsert OrderInsert]"
	if fmt.Sprint(got) != want {
		t.Errorf("%v, want %s", got, want)
	}
	b, err := rebuild.Run(t.Context(), &ordered.Slice{Records: records})
	if err != nil {
		t.Fatal(err)
	}
	if diff := r.ex.State().Diff(b.State()); diff != nil {
		t.Errorf("rebuilt: %v", diff)
	}
}

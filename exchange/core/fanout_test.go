package core

import (
	"testing"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Under the policy Drop, orders are accepted while the sink is full. They get no
// sequence numbers, and the answer shows it.
func TestDropPolicy(t *testing.T) {
	sink := &narrowSink{Memory: gateway.NewMemory(1000, 0), room: 1000}
	ex := New(gateway.New(sink, gateway.Options{Policy: gateway.Drop, HeadroomRecords: -1}))
	if _, err := ex.ListInstrument(1, testTerms(t, "X")); err != nil {
		t.Fatal(err)
	}
	ex.OpenAccount(1, 1)
	ex.Deposit(1, 1, 1_000_000, 0)
	sink.room = 0
	copies := ex.Gateway().Fanout().Subscribe(gateway.Executions, 8)
	n := NewOrder{Instrument: symbol(t, "X"), Account: 1, Side: record.Buy, Offset: record.Open, Price: 1000, Volume: 1}
	res := ex.Submit(1, &n)
	if res.Status != Resting || res.GlobalSeq != 0 || res.Seq != 1 || ex.Gateway().Stats().Dropped != 1 {
		t.Errorf("%+v, %+v", res, ex.Gateway().Stats())
	}
	var e gateway.Event
	if !copies.TryNext(&e) || e.Record.OrderInsert().OrderID != res.OrderID {
		t.Errorf("the drop copy lacks the order: %+v", e)
	}
	sink.room = 1000
	if res := ex.Submit(1, &n); res.GlobalSeq != 4 || res.Seq != 2 {
		t.Errorf("%+v, want the next numbers", res)
	}
}

// The drop copy includes refused requests.
func TestRefusalsReachTheDropCopy(t *testing.T) {
	ex := New(gateway.New(gateway.NewMemory(1000, 0), gateway.Options{HeadroomRecords: -1}))
	copies := ex.Gateway().Fanout().Subscribe(gateway.Executions, 8)
	ex.Submit(7, &NewOrder{Instrument: symbol(t, "X"), Account: 3, ClientOrderID: 9, Side: record.Buy, Offset: record.Open})
	ex.Cancel(8, &CancelOrder{Instrument: symbol(t, "X"), Account: 3, OrderID: 5})
	for _, want := range []gateway.Rejected{
		{Instrument: symbol(t, "X"), Account: 3, ClientOrderID: 9, Reason: uint8(risk.UnknownInstrument), Time: 7},
		{Instrument: symbol(t, "X"), Account: 3, OrderID: 5, Reason: uint8(risk.UnknownInstrument), Time: 8},
	} {
		var e gateway.Event
		if !copies.TryNext(&e) || e.Reject != want {
			t.Errorf("%+v, want %+v", e.Reject, want)
		}
	}
}

// Diff names the lines that differ.
func TestStateDiff(t *testing.T) {
	a := State{Lines: []string{"exchange global=1", "account 1 balance=5", "account 3 balance=1", "order X buy 0 id=1"}}
	b := State{Lines: []string{"exchange global=1", "account 1 balance=6", "account 2 balance=1", "order X buy 0 id=1"}}
	got := a.Diff(b)
	want := []string{"- account 1 balance=5", "+ account 1 balance=6", "- account 3 balance=1", "+ account 2 balance=1"}
	if len(got) != len(want) {
		t.Fatalf("%q", got)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("line %d: %q, want %q", i, got[i], want[i])
		}
	}
	if a.Diff(a) != nil || a.Hash() == b.Hash() {
		t.Error("equal states differ or different ones are equal")
	}
}

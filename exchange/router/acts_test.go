package router

import (
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

var night = &record.Act{Author: "night", Reason: "why"}

// signedDay returns an exchange whose acts have led to a stop order's trigger, and its records.
func signedDay(t *testing.T) (*core.Exchange, []record.Record) {
	t.Helper()
	sink, x := gateway.NewMemory(1<<13, 0), terms().Symbol
	e := core.New(gateway.New(sink, gateway.Options{Currency: "USD"}))
	if _, err := e.ListInstrument(1, terms()); err != nil || e.Note(1, record.Symbol{}, night.Notes()) != 0 {
		t.Fatal("a note begins the account stream", err)
	}
	e.As(night, true, func() { e.OpenAccount(1, 1); e.Deposit(1, 1, 1e6, 5) })
	e.OpenAccount(1, 2)
	e.Deposit(1, 2, 1e6, 0)
	order := func(account uint64, side record.Side, trigger record.Trigger) {
		e.Submit(2, &core.NewOrder{Instrument: x, Account: account, ClientOrderID: e.LastOrderID() + 1, Side: side, Offset: record.Open, Price: 1000, Volume: 1, Trigger: trigger, TriggerPrice: 1000 * int64(trigger)})
	}
	order(2, record.Sell, 0)
	order(2, record.Sell, record.Rise)
	e.As(night, false, func() { order(1, record.Buy, 0) })
	e.As(night, true, func() { e.CancelAll(3, 2, x) })
	order(2, record.Sell, 0)
	e.As(night, true, func() {
		e.Restrict(3, record.Symbol{}, 2, func(s *record.ParticipantState) { s.Operator = record.Stopped })
		e.Halt(3, x)
		e.Halt(3, x)
		e.Settle(3, 20250101, []core.SettlementPrice{{Instrument: x, Price: 1001}})
	})
	e.Note(4, x, night.Notes())
	e.Note(4, record.Symbol{}, night.Notes())
	return e, sink.Records()
}

func TestEachTransactionOfAnActIsSignedAndReplays(t *testing.T) {
	e, records := signedDay(t)
	p, first := core.NewReplayer(), 0
	var signed []string
	for i := range records {
		if err := p.Apply(&records[i]); err != nil {
			t.Fatal(err)
		}
		if records[i].Flags&record.FlagLast == 0 {
			continue
		}
		var all []*record.Record
		what := "alone"
		for at := first; at <= i; at++ {
			r := &records[at]
			switch all = append(all, r); {
			case r.IsNote():
				if n := r.Note(); r.Seq == 1 || at-int(n.Before) != first || at+int(n.After) != i {
					t.Errorf("%s in the records %d to %d", r, first+1, i+1)
				}
			case r.Type == record.TypeOrderCancel:
				what = r.OrderCancel().Reason.String()
			case what == "alone":
				what = r.Type.String()
			}
		}
		if first = i + 1; record.ReadNotes(all).Act == *night {
			signed = append(signed, what)
		}
	}
	if got := fmt.Sprint(signed); got != "[AccountOpened Deposit OrderInsert operator ParticipantState kill-switch TradingState Settlement AccountUpdate alone alone]" {
		t.Error(got)
	}
	if live, replayed := e.State(), p.State(); live.Hash() != replayed.Hash() {
		t.Error("the replay differs")
	}
	next, err := p.Finish(gateway.New(gateway.NewMemory(0, p.GlobalSeq()), gateway.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	want, _ := e.Answer(1, 3)
	if got, ok := next.Answer(1, 3); !ok || got != want || next.Deposit(5, 1, 1e6, 5) != e.Deposit(5, 1, 1e6, 5) {
		t.Error("a retry gets another answer after a replay")
	}
}

func TestAnActNeedsRoomForItsNotes(t *testing.T) {
	for room, want := range map[int]risk.Reason{2: risk.BacklogFull, 3: risk.OK} {
		e := core.New(gateway.New(gateway.NewMemory(room, 0), gateway.Options{}))
		e.As(night, true, func() {
			if got := e.OpenAccount(1, 1).Reason; got != want {
				t.Errorf("room for %d: %q", room, got)
			}
		})
	}
}

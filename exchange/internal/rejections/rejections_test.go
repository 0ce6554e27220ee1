package rejections

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/record"
)

type venue struct {
	*Log
	e    *core.Exchange
	sink *gateway.Memory
}

func open(policy gateway.Policy) *venue {
	sink, r := gateway.NewMemory(1<<14, 0), router.New(func() int64 { return 1 })
	e := core.New(gateway.New(sink, gateway.Options{Policy: policy}))
	e.OpenAccountOf(1, 1, record.MustSymbol("acme"))
	sink.Discard()
	r.Start(e)
	return &venue{New(r, func() bool { return false }), e, sink}
}

func (v *venue) reject(n int, participant string, account uint64) {
	for range n {
		v.Add(Kind{Sender: Sender{true, participant, account}, Request: "submit", Cause: risk.BacklogFull}, func(*record.Rejection, *record.Act) {})
	}
}

// expect checks how many rejections were recorded in full, and in counts, since the last call.
func (v *venue) expect(t *testing.T, full, counted uint64) {
	t.Helper()
	var got [2]uint64
	v.router.Exclusive(func() {
		var transaction []*record.Record
		for _, r := range v.sink.Records() {
			if transaction = append(transaction, &r); r.Flags&record.FlagLast != 0 {
				n := record.ReadNotes(transaction).Rejection.Count
				got[min(n, 1)] += max(n, 1)
				transaction = nil
			}
		}
		v.sink.Discard()
	})
	if got != [2]uint64{full, counted} {
		t.Errorf("%v, want %d in full and %d counted", got, full, counted)
	}
}

func TestAFloodIsCountedAndLeavesOthersTheirShare(t *testing.T) {
	v := open(gateway.Reject)
	v.reject(5000, "acme", 1)
	v.expect(t, accountMax, 0)
	for account := range uint64(5000) {
		v.reject(1, "acme", account)
	}
	v.expect(t, participantMax-accountMax, 0)
	for firm := range 50 {
		v.reject(100, strconv.Itoa(firm), 1)
	}
	v.expect(t, turnMax/2-participantMax+47*few, 0)
	v.reject(1, "bank", 2)
	v.expect(t, 1, 0)
	for firm := range 4999 {
		v.reject(1, strconv.Itoa(firm), 1)
	}
	if len(v.counts) > 2*countsMax+1 || len(v.bySender) > turnMax {
		t.Errorf("%d counts, %d senders", len(v.counts), len(v.bySender))
	}
	v.Flush()
	v.expect(t, turnMax/2-47*few-1, 20_000-turnMax)
}

func TestTheBudgetWaitsForTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, back := open(gateway.Reject), make(chan struct{})
		go v.Run(t.Context(), func(context.Context, uint64) error { <-back; return nil })
		for range 10 {
			v.reject(accountMax+1, "acme", 1)
			<-time.After(time.Minute)
		}
		v.expect(t, accountMax, 1)
		close(back)
		<-time.After(time.Minute)
		v.reject(1, "acme", 1)
		v.expect(t, 1, 9*(accountMax+1))
	})
}

func TestRejectionsWaitForRoom(t *testing.T) {
	for _, policy := range []gateway.Policy{gateway.Reject, gateway.Drop} {
		synctest.Test(t, func(t *testing.T) {
			v := open(policy)
			go v.Run(t.Context(), func(context.Context, uint64) error { return nil })
			v.e.Gateway().HoldOrders(true)
			for range 3 {
				v.reject(accountMax, "acme", 1)
				<-time.After(3 * turnMin)
			}
			v.expect(t, 0, 0)
			v.e.Gateway().HoldOrders(false)
			<-time.After(time.Minute)
			v.expect(t, accountMax, 2*accountMax)
		})
	}
}

func TestOnlyTheOwnersRejectionsAreFiledUnderAnAccount(t *testing.T) {
	for from, want := range map[Sender]uint64{{true, "acme", 1}: 1, {true, "bank", 1}: 0, {true, "", 1}: 0, {true, "acme", record.CutAccount}: 0} {
		v := open(gateway.Reject)
		v.reject(1, from.Participant, from.Account)
		rs := v.sink.Records()
		if named := rs[0].Note().Topic == record.TopicAuthor; rs[len(rs)-1].Note().Account != want || named != (want == 0) {
			t.Errorf("%v: %s", from, &rs[0])
		}
	}
}

package exchange

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// openSmall returns a funded exchange whose outbox holds 2,048 records, of which 512 are prepared.
func openSmall(t *testing.T, config Config) *Exchange {
	config.SegmentRecords, config.HeadroomRecords = 256, 16
	config.QuotaBytes = 8 * (256*136 + 4096)
	config.CheckpointEvery = 10 * time.Millisecond
	x := open(t, config)
	fund(t, x)
	return x
}

// patiently repeats a request until the outbox has room for it.
func patiently(t *testing.T, request func() core.Result) (res core.Result) {
	t.Helper()
	wait.Limit(time.Minute).Until(t, "room", func() bool {
		res = request()
		return res.Reason != risk.BacklogFull
	})
	return res
}

func quote(x *Exchange, i int) *core.NewOrder {
	return &core.NewOrder{Instrument: symbols[0], Account: uint64(1 + i%accounts), Side: record.Buy, Offset: record.Open, Price: lowest(x, symbols[0]), Volume: 1}
}

// fillUp uses all room but that for the ends of the live orders and countdowns.
func fillUp(t *testing.T, x *Exchange, live int) {
	t.Helper()
	wait.Limit(time.Minute).Until(t, "deposits to use up the headroom too", func() bool {
		for x.Router().Deposit(1, 1, 0).Reason == risk.OK {
		}
		return x.Stats().Outbox.FreeRecords == 0 && x.Stats().Outbox.RefusedQuota > 0
	})
	if s := x.Outbox().Stats(); s.FreeRecords != uint64(2*live) {
		t.Fatalf("with %d ends to come: %+v", live, s)
	}
}

func TestCountdownsAndKillSwitchesWorkInAFullOutbox(t *testing.T) {
	storage := startStorage(t, 1)
	storage.Kill()
	x := openSmall(t, storageless(testConfig(t, storage.Map())))
	const each = 200
	for i := range 2 * each {
		patiently(t, func() core.Result { return x.Router().Submit(quote(x, i%2)) })
	}
	started := patiently(t, func() core.Result {
		res, _ := x.Router().CancelAfter(&core.Countdown{Account: 1, Millis: 3_600_000})
		return core.Result{Reason: res.Reason}
	})
	if started.Reason != risk.OK {
		t.Fatal(started.Reason)
	}
	fillUp(t, x, 2*each+1)
	wait.Limit(time.Minute).Until(t, "the countdown to end", func() (hasEnded bool) {
		x.Router().Control(func(now int64, e *core.Exchange) core.Receipt {
			e.ExpireCountdowns(now, 1000*time.Hour)
			hasEnded = e.Countdowns() == 0
			return core.Receipt{}
		})
		return hasEnded
	})
	fillUp(t, x, each)
	patiently(t, func() core.Result {
		res, _ := x.Router().Restrict(record.Symbol{}, 2, func(s *record.ParticipantState) { s.Own = record.Stopped })
		return core.Result{Reason: res.Reason}
	})
	if live := x.Stats().Core.LiveOrders; live != 0 {
		t.Errorf("%d orders are left", live)
	}
}

func TestAWholeBookIsCancelledInAFullOutbox(t *testing.T) {
	storage := startStorage(t, 1)
	storage.Kill()
	x := openSmall(t, storageless(testConfig(t, storage.Map())))
	var cancels []*core.CancelOrder
	for i := range 500 {
		n := quote(x, i)
		res := patiently(t, func() core.Result { return x.Router().Submit(n) })
		text := fmt.Sprintf("a text id takes a record %d", i)
		id, _ := clientid.Of(text)
		cancels = append(cancels, &core.CancelOrder{Instrument: n.Instrument, Account: n.Account, OrderID: res.OrderID, ClientOrderID: id, Name: text})
	}
	fillUp(t, x, len(cancels))
	if res := x.Router().Submit(quote(x, 0)); res.Reason != risk.BacklogFull {
		t.Errorf("a new order: %+v", res)
	}
	for _, c := range cancels {
		if res := patiently(t, func() core.Result { return x.Router().Cancel(c) }); res.Reason != risk.OK {
			t.Fatalf("%+v: %s", c, res.Reason)
		}
	}
}

func TestABookGrowsOnlyAsFarAsItCanBeCancelled(t *testing.T) {
	x := openSmall(t, testConfig(t, startStorage(t, 1).Map()))
	for i := range 1025 {
		want := risk.OK
		if i == 1024 {
			want = risk.BookFull
		}
		if res := patiently(t, func() core.Result { return x.Router().Submit(quote(x, i)) }); res.Reason != want {
			t.Fatalf("order %d: %s", i, res.Reason)
		}
	}
	passing := quote(x, 0)
	passing.TimeInForce = record.IOC
	if res := patiently(t, func() core.Result { return x.Router().Submit(passing) }); res.Reason != risk.OK {
		t.Errorf("an order that does not rest: %s", res.Reason)
	}
}

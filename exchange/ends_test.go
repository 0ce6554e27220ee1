package exchange

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/clientid"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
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
	wait.Limit(time.Minute).Until(t, "deposits to use up the headroom too", func() bool {
		for x.Router().Deposit(1, 1, 0).Reason == risk.OK {
		}
		return x.Stats().Outbox.RefusedQuota > 0
	})
	if free := x.Stats().Outbox.FreeRecords; free != 1000 {
		t.Fatalf("%d records are left for 500 orders", free)
	}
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

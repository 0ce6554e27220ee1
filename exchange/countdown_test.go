package exchange

import (
	"math"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// Countdowns and reduce-only orders outlive a takeover, and a start without storage.
func TestCountdownsAndReducersOutliveTheirExchange(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	active, passive := testConfig(t, storage.Map()), testConfig(t, storage.Map())
	x, in := open(t, active), &active.Instruments.Instruments[0]
	submit := func(account uint64, side record.Side, offset record.Offset, lots, ticks int64, want risk.Reason) uint64 {
		t.Helper()
		res := x.Router().Submit(&core.NewOrder{Instrument: in.Symbol, Account: account, Side: side, Offset: offset, Volume: lots, Price: in.LowerLimit + ticks})
		if res.Reason != want {
			t.Fatalf("%+v, want %q", res, want)
		}
		return res.OrderID
	}
	count := func(millis uint32, want risk.Reason, wantRunning bool) {
		t.Helper()
		if res, running := x.Router().CancelAfter(&core.Countdown{Account: 1, Millis: millis}); res.Reason != want || running != wantRunning {
			t.Fatalf("%+v, running %t", res, running)
		}
	}
	fund(t, x)
	submit(1, record.Buy, record.Net, 3, 0, risk.OK)
	submit(2, record.Sell, record.Net, 3, 0, risk.OK)
	id := submit(1, record.Sell, record.Reduce, 3, 9, risk.OK)
	count(math.MaxUint32, risk.OK, false)

	s, want := follow(t, passive), state(t, x)
	mustEqual(t, "the standby", want, caughtUp(t, s, want.GlobalSeq))
	successor, err := s.TakeOver(t.Context(), passive)
	if err != nil {
		t.Fatal(err)
	}
	defer successor.Close()
	x = successor
	count(math.MaxUint32, risk.OK, true)
	submit(1, record.Sell, record.Net, 1, 8, risk.OK)
	closeDrained(t, x)

	passive.Shards = noStorage()
	passive.Shards.Cluster = storage.Map().Cluster
	x = open(t, storageless(passive))
	submit(1, record.Sell, record.Reduce, 1, 7, risk.OK)
	if o, _ := x.Router().Order(in.Symbol, id); o.Remaining != 1 || o.Offset != record.Reduce {
		t.Errorf("behind two of three lots: %+v", o)
	}
	count(1, risk.OK, true)
	until(t, "the orders are cancelled", func() bool { return x.Router().Totals().LiveOrders == 0 })
}

package laketest

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
)

// StartExchange starts an exchange on the shards, in this process, with money in the accounts 1 and 2. Unlike Store, it
// writes through the journal.
func (s *Shards) StartExchange(t testing.TB) *exchange.Exchange {
	t.Helper()
	set, err := Instruments()
	if err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), exchange.Config{
		Config:      recorder.Config{Shards: s.Map(), OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096, CloseWait: time.Second},
		Instruments: set,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = x.Close() }) // the test may have closed it
	for id := uint64(1); id <= 2; id++ {
		x.Router().OpenAccount(id)
		x.Router().Deposit(id, 1e13, id)
	}
	return x
}

// Trade makes two accounts trade with each other, the given number of times in each instrument.
func Trade(t testing.TB, x *exchange.Exchange, times int) {
	t.Helper()
	for range times {
		for _, name := range []string{"IF2501", "IC2501", "IH2501"} {
			sym := record.MustSymbol(name)
			view, _ := x.Router().Instrument(sym)
			for i, side := range []record.Side{record.Buy, record.Sell} {
				if got := x.Router().Submit(&core.NewOrder{
					Instrument: sym, Account: uint64(i + 1), Side: side, Offset: record.Open, TimeInForce: record.GFD,
					Price: (view.Terms.LowerLimit + view.Terms.UpperLimit) / 2, Volume: 1,
				}); got.Reason != risk.OK {
					t.Fatalf("%s: %s", name, got.Reason)
				}
			}
		}
	}
}

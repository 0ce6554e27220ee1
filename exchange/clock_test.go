package exchange

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// The checkpoint of a shutdown is all that the next start knows of the records' times.
func TestTimeDoesNotGoBackAcrossARestart(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	var clock atomic.Int64
	config.Clock = clock.Load
	traded := time.Now().Add(time.Hour).UnixNano()
	clock.Store(traded)
	x := open(t, config)
	fund(t, x)
	clock.Store(time.Now().UnixNano())
	closeDrained(t, x)

	x = open(t, config)
	if now := x.Router().Now(); now != traded {
		t.Errorf("the time has gone back by %v", time.Duration(traded-now))
	}
	if offset := x.Stats().ClockOffset; offset < time.Minute || offset > time.Hour {
		t.Errorf("the time is said to be %v ahead of the system's, not nearly an hour", offset)
	}
}

func TestAWrongClockWithoutRecordsIsForgotten(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	closeDrained(t, open(t, config))
	ahead := config
	ahead.Clock = func() int64 { return time.Now().AddDate(1, 0, 0).UnixNano() }
	closeDrained(t, open(t, ahead))
	if offset := open(t, config).Stats().ClockOffset; offset > time.Minute {
		t.Errorf("the time is still %v ahead", offset)
	}
}

func TestAStartFarAheadOfTheShardsIsRefused(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	ahead := func(d time.Duration) Config {
		c := config
		c.Clock, c.systemClock = func() int64 { return time.Now().Add(d).UnixNano() }, true
		c.OfflineAfter = time.Minute
		return c
	}
	if _, err := Open(t.Context(), ahead(time.Hour)); !errors.Is(err, ErrClock) {
		t.Fatalf("an exchange: %v", err)
	}
	if _, err := Follow(t.Context(), ahead(time.Hour)); !errors.Is(err, ErrClock) {
		t.Fatalf("a standby: %v", err)
	}
	if written, _ := os.ReadDir(config.OutboxDir); len(written) > 0 {
		t.Errorf("the refused start wrote %v", written)
	}
	closeDrained(t, open(t, ahead(-time.Hour)))
	closeDrained(t, open(t, ahead(time.Minute)))
}

func TestNothingTradesWhileTheClockIsInDoubt(t *testing.T) {
	config := testConfig(t, startStorage(t, 1).Map())
	var isInDoubt atomic.Bool
	config.Clock, config.isClockInDoubt = func() int64 { return time.Now().UnixNano() }, isInDoubt.Load
	x := open(t, config)
	fund(t, x)
	view, _ := x.Router().Instrument(symbols[0])
	submit := func(id uint64) core.Result {
		return x.Router().Submit(&core.NewOrder{Instrument: symbols[0], Account: 1, ClientOrderID: id, Resend: true,
			Side: record.Buy, Offset: record.Open, Price: view.Terms.LowerLimit, Volume: 1})
	}
	first := submit(1)

	isInDoubt.Store(true)
	if res := submit(2); res.Reason != risk.ClockInDoubt {
		t.Errorf("a new order: %+v", res)
	}
	if res := submit(1); res.Reason != risk.OK || res.OrderID != first.OrderID {
		t.Errorf("a resent order: %+v, at first %+v", res, first)
	}

	isInDoubt.Store(false)
	if res := submit(2); res.Reason != risk.OK {
		t.Errorf("after the doubt: %+v", res)
	}
}

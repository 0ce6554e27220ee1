package laketest

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// Nights returns the records of so many dates of IF2501 in Shanghai, from 1 December 2026. Each has a trade at 10:00, a
// settlement at 15:30, and a trade at 21:00 that belongs to the next trading day. Trade n has the orders 2n-1 and 2n.
// The first buys two lots as "ORD-n", and the second sells one for the account seller as "a long name, n".
func Nights(t testing.TB, dates int, seller uint64) []record.Record {
	t.Helper()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	at := func(date, hour, minute int) int64 {
		return time.Date(2026, 12, date, hour-8, minute, 0, 0, time.UTC).UnixNano()
	}
	memory, terms := gateway.NewMemory(1<<10, 0), set.Instruments[0]
	ex := core.New(gateway.New(memory, gateway.Options{HeadroomRecords: -1, Currency: set.Currency, CurrencyDecimals: set.Decimals}))
	if _, err := ex.ListInstrument(at(1, 9, 0), terms); err != nil {
		t.Fatal(err)
	}
	for _, id := range []uint64{1, seller} {
		ex.OpenAccount(at(1, 9, 0), id)
		ex.Deposit(at(1, 9, 0), id, 5e12, id)
	}
	const firstTicks = 19500 // 3900.0
	trade := func(now int64, n int) {
		for _, o := range []core.NewOrder{
			{Account: 1, Side: record.Buy, Volume: 2, Name: fmt.Sprint("ORD-", n)},
			{Account: seller, Side: record.Sell, Volume: 1, Name: fmt.Sprint("a long name, ", n)},
		} {
			o.Instrument, o.Offset, o.Price = terms.Symbol, record.Open, firstTicks+5*int64(n)
			var hashed bool
			if o.ClientOrderID, hashed = clientid.Of(o.Name); !hashed {
				o.Name = ""
			}
			if r := ex.Submit(now, &o); r.Reason != risk.OK {
				t.Fatalf("%+v: %s", o, r.Reason)
			}
		}
	}
	for date := 1; date <= dates; date++ {
		trade(at(date, 10, 0), 2*date-1)
		if r := ex.Settle(at(date, 15, 30), uint32(20261200+date), []core.SettlementPrice{{Instrument: terms.Symbol, Price: firstTicks}}); r.Reason != risk.OK {
			t.Fatalf("%+v", r)
		}
		trade(at(date, 21, 0), 2*date)
	}
	return memory.Records()
}

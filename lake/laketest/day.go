// Package laketest provides shards for the tests of the lake, and the records that an
// exchange writes on a trading day.
package laketest

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/lab/orderflow/player"
	"github.com/countinghouse/countinghouse/lab/orderflow/synthetic"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// Start is the time at which the day begins.
var Start = time.Date(2026, 12, 14, 1, 0, 0, 0, time.UTC)

const (
	accounts = 50
	// requestsPerSecond is the rate of the order flow.
	requestsPerSecond = 5000
	day               = 20261214
	expires           = 2 // index of the instrument whose last day it is
)

// Day returns the records of a day with this many requests. They contain every record
// type except HistoryCut and OrderTriggered. The same seed gives the same records.
func Day(t testing.TB, seed uint64, requests int) []record.Record {
	t.Helper()
	records, _ := Exchange(t, seed, requests)
	return records
}

// Exchange does the same as Day, and also returns the exchange.
func Exchange(t testing.TB, seed uint64, requests int) ([]record.Record, *router.Router) {
	t.Helper()
	records, to, err := Make(seed, requests)
	if err != nil {
		t.Fatal(err)
	}
	return records, to
}

// Instruments returns what is traded on the day.
func Instruments() (order.Set, error) {
	set, err := order.DefaultSet()
	if err == nil {
		set.Instruments[expires].LastDay = day
	}
	return set, err
}

// Make does the same as Exchange, for programs that are not tests.
func Make(seed uint64, requests int) ([]record.Record, *router.Router, error) {
	set, err := Instruments()
	if err != nil {
		return nil, nil, err
	}
	now := Start.UnixNano()
	memory := gateway.NewMemory(min(1<<20, 4096+4*requests), 0)
	ex := core.New(gateway.New(memory, gateway.Options{HeadroomRecords: -1, Currency: set.Currency, CurrencyDecimals: set.Decimals}))
	for _, terms := range set.Instruments {
		if _, err := ex.ListInstrument(now, terms); err != nil {
			return nil, nil, err
		}
	}
	to := router.New(func() int64 { return now })
	to.Start(ex)
	for id := uint64(1); id <= accounts; id++ {
		to.OpenAccount(id)
		to.Deposit(id, 5e12, id)
	}
	to.Withdraw(1, 12_345, 99)
	p, err := player.New(synthetic.Config{
		Seed: seed, Events: uint64(requests), Rate: requestsPerSecond, Accounts: accounts, Start: now,
	}, set.Instruments, func(i int) float64 { return 1 / float64(i+1) })
	if err != nil {
		return nil, nil, err
	}
	p.Listen(to.Fanout())
	var all []record.Record
	start := now
	for more := true; more; {
		now = max(now, start+int64(p.Due()))
		if _, more, err = p.Step(to); err != nil {
			return nil, nil, err
		}
		if rs := memory.Records(); len(rs) > min(1<<19, requests) {
			all = append(all, rs...)
			memory.Discard()
		}
	}
	first, name := set.Instruments[0], "the last order of the day"
	number, _ := clientid.Of(name)
	to.Submit(&core.NewOrder{Instrument: first.Symbol, Account: 1, ClientOrderID: number, Name: name, Side: record.Buy, Offset: record.Open, Price: first.LowerLimit, Volume: 1})
	now += int64(time.Second)
	endDay(to, set.Instruments[0].Symbol)
	return append(all, memory.Records()...), to, nil
}

// endDay halts and resumes an instrument, stops an account and lets it trade again, then settles all instruments. One expires.
func endDay(to *router.Router, halted record.Symbol) {
	to.Halt(halted)
	to.Resume(halted)
	for _, trading := range []record.Trading{record.Stopped, record.Allowed} {
		to.Restrict(record.Symbol{}, 1, func(s *record.ParticipantState) { s.Operator = trading })
	}
	var prices []core.SettlementPrice
	for _, in := range to.Instruments() {
		p := core.SettlementPrice{Instrument: in.Terms.Symbol, Price: (in.Terms.LowerLimit + in.Terms.UpperLimit) / 2}
		if in.Terms.ExpiresBy(day) {
			p.Final = in.Terms.FinalOf(p.Price)
			p.Final.Units, p.Final.Decimals = p.Final.Units*1000+123, p.Final.Decimals+3
		}
		prices = append(prices, p)
	}
	to.Settle(day, prices)
}

// Parts cuts records into at most n parts of about the same size. No transaction is cut.
func Parts(records []record.Record, n int) (parts [][]record.Record) {
	size := (len(records) + n - 1) / n
	for len(records) > 0 {
		end := min(size, len(records))
		for records[end-1].Flags&record.FlagLast == 0 {
			end++
		}
		parts = append(parts, records[:end])
		records = records[end:]
	}
	return parts
}

// Rebuild returns the exchange that results from the records.
func Rebuild(t testing.TB, records []record.Record) *core.Exchange {
	t.Helper()
	b, err := rebuild.Run(t.Context(), &ordered.Slice{Records: records})
	if err != nil {
		t.Fatal(err)
	}
	ex, err := b.Exchange(gateway.New(gateway.NewMemory(0, b.GlobalSeq()), gateway.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	return ex
}

// Refs returns pointers to records.
func Refs(records []record.Record) []*record.Record {
	refs := make([]*record.Record, len(records))
	for i := range records {
		refs[i] = &records[i]
	}
	return refs
}

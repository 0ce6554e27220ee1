package router

import (
	"fmt"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// endless is a sink whose reader always keeps up.
type endless struct{ *gateway.Memory }

func (s endless) Reserve(n int) bool {
	if !s.Memory.Reserve(n) {
		s.Discard()
	}
	return s.Memory.Reserve(n)
}

// BenchmarkMillionAccounts measures how long a snapshot and a settlement block orders, with a million accounts that
// hold one of 1,000 instruments each.
func BenchmarkMillionAccounts(b *testing.B) {
	r, prices := New(nil), make([]core.SettlementPrice, 1000)
	r.Start(core.New(gateway.New(endless{gateway.NewMemory(1<<15, 0)}, gateway.Options{})))
	for n := range prices {
		listed := terms()
		listed.Symbol = record.MustSymbol(fmt.Sprint("C", n))
		if _, err := r.ListInstrument(listed); err != nil {
			b.Fatal(err)
		}
		prices[n] = core.SettlementPrice{Instrument: listed.Symbol, Price: 1001}
	}
	for i := range uint64(1_000_000) {
		r.OpenAccount(i + 1)
		r.Deposit(i+1, 1<<30, 1)
		r.Submit(&core.NewOrder{Instrument: prices[i/2%1000].Instrument, Account: i + 1, ClientOrderID: 1, Side: record.Side(1 + i%2), Offset: record.Open, Price: 1000, Volume: 1})
	}
	b.Run("snapshot", func(b *testing.B) {
		var blocked time.Duration
		for b.Loop() {
			_, took := r.Snapshot()
			blocked += took
		}
		b.ReportMetric(blocked.Seconds()*1000/float64(b.N), "blocked-ms/op")
	})
	b.Run("settlement", func(b *testing.B) {
		for b.Loop() {
			if res := r.Settle(max(r.Day(), 20250101)+10000, prices); res.Reason != risk.OK {
				b.Fatalf("%+v", res)
			}
		}
	})
}

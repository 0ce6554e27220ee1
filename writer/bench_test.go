//go:build linux

package writer_test

import (
	"slices"
	"testing"
	"time"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/writer"
)

// BenchmarkWrite compares Writer.Publish with how the exchange publishes: under its router's lock it reads the clock and
// calls its gateway. Both write to an outbox that is being delivered. An operation is a transaction: a trade alone, or a
// match, which is an order, a trade and two account updates.
func BenchmarkWrite(b *testing.B) {
	for _, name := range []string{"trade", "match"} {
		b.Run(name, func(b *testing.B) { benchWrite(b, name == "match", 1) })
		b.Run(name+"-with-gaps", func(b *testing.B) { benchWrite(b, name == "match", 2) })
	}
}

// benchWrite lets the two take turns, and reports their median turns. That leaves out the waits in which storage catches
// up, and the turns in which the embedded node had the processor.
func benchWrite(b *testing.B, match bool, step uint64) {
	const turn, burst = 256, 15 * 256
	o := writerOptions(b, "")
	o.BacklogBytes, o.Instruments = 256<<20, append(o.Instruments, Listing{Instrument: "XYZ", Tick: Decimal{Units: 5, Scale: 2}})
	w := openWriter(b, o)
	publish := [2]func(uint64) error{writerPublisher(w, match, step), exchangePublisher(w, match)}
	var took [2][]time.Duration
	for n, who, began := uint64(1), 0, time.Now(); b.Loop(); n++ {
		if err := publish[who](n); err != nil {
			b.Fatal(err)
		}
		if n%turn == 0 {
			if took[who] = append(took[who], time.Since(began)); n%burst == 0 {
				noError(b, w.WaitDurable(b.Context()))
			}
			who, began = 1-who, time.Now()
		}
	}
	median := func(all []time.Duration) float64 {
		return float64(slices.Sorted(slices.Values(all))[len(all)/2]) / turn
	}
	if len(took[1]) > 0 {
		b.ReportMetric(median(took[0]), "ns/op")
		b.ReportMetric(median(took[1]), "exchange-ns/op")
		b.ReportMetric(median(took[0])/median(took[1]), "ratio")
	}
}

func writerPublisher(w *Writer, match bool, step uint64) func(uint64) error {
	trade, amount, sequence := tradeOf(1), Decimal{Units: 12345, Scale: 2}, uint64(0)
	taker := Order{Instrument: "ABC", ID: 2, Account: 2, Price: trade.Price, Volume: 3, Side: Buy}
	update := AccountUpdate{Instrument: "ABC", Account: 1, Balance: amount, Frozen: amount, Margin: amount, Long: 3, Realised: amount, Fees: amount}
	return func(n uint64) error {
		if trade.ID, sequence = n, sequence+step; match {
			return w.Publish(sequence, &taker, &trade, &update, &update)
		}
		return w.Publish(sequence, &trade)
	}
}

func exchangePublisher(w *Writer, match bool) func(uint64) error {
	gw, clock, s := gateway.New(writer.Inside(w).Outbox(), gateway.Options{}), wallclock.Fast(), &gateway.Stream{Symbol: record.MustSymbol("XYZ"), Seq: 1}
	mu := writer.Inside(w).Mu()
	trade := gateway.Trade{Maker: &order.Order{Account: 1}, Taker: &order.Order{ID: 2, Account: 2, Side: Buy}, Price: 2001, Volume: 3, TakerFee: 125}
	return func(n uint64) error {
		mu.Lock()
		defer mu.Unlock()
		now := clock()
		if !gw.Begin(4, gateway.Orders) {
			return ErrFull
		}
		if trade.ID = n; match {
			gw.Inserted(s, now, trade.Taker)
		}
		gw.Traded(s, now, &trade)
		for i := 0; match && i < 2; i++ {
			u := gw.Account(s, now)
			u.Account, u.Balance, u.Frozen, u.Margin, u.LongToday, u.Realised, u.Fees = 1, 12345, 12345, 12345, 3, 12345, 12345
		}
		gw.End()
		return nil
	}
}

func TestPublishDoesNotAllocate(t *testing.T) {
	w := openWriter(t, writerOptions(t, ""))
	n := uint64(0)
	if allocs := testing.AllocsPerRun(20_000, func() { // so many that the allocations of delivery round to none
		n++
		if err := w.Publish(n, tradeOf(n)); err != nil {
			t.Fatal(err)
		}
	}); allocs > 0 {
		t.Errorf("%v allocations per transaction", allocs)
	}
}

package frame

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// traded returns the engine's records for orders, cancels and trades that are spread evenly over the instruments.
func traded(b testing.TB, instruments int) []record.Record {
	const accounts, records = 300, 1 << 15
	set, err := order.DefaultSet()
	if err != nil {
		b.Fatal(err)
	}
	sink, rng, now := gateway.NewMemory(2*records, 0), rand.New(rand.NewPCG(1, 1)), int64(1.8e18)
	ex, terms, symbols := core.New(gateway.New(sink, gateway.Options{})), set.Instruments[0], make([]record.Symbol, instruments)
	for i := range symbols {
		symbols[i] = record.MustSymbol(fmt.Sprintf("IF%04d", i))
		terms.Symbol, terms.PositionLimit = symbols[i], 0
		if _, err := ex.ListInstrument(now, terms); err != nil {
			b.Fatal(err)
		}
	}
	for id := range uint64(accounts) {
		ex.OpenAccount(now, id+1)
		ex.Deposit(now, id+1, 1e15, 0)
	}
	recent := make([]core.CancelOrder, 2048)
	for sink.Discard(); len(sink.Records()) < records; now += rng.Int64N(100_000) {
		n := core.NewOrder{
			Instrument: symbols[rng.IntN(instruments)], Account: 1 + rng.Uint64N(accounts), Side: record.Buy, Offset: record.Open,
			Kind: record.Limit, TimeInForce: record.GFD, Volume: 1 + rng.Int64N(5),
		}
		away := rng.Int64N(16) - 4
		if rng.IntN(2) == 0 {
			n.Side, away = record.Sell, -away
		}
		n.Price = (terms.LowerLimit+terms.UpperLimit)/2 - away
		old := &recent[rng.IntN(len(recent))]
		ex.Cancel(now, old)
		*old = core.CancelOrder{Instrument: n.Instrument, Account: n.Account, OrderID: ex.Submit(now, &n).OrderID}
	}
	if ex.LastTradeID() == 0 {
		b.Fatal("nothing was traded")
	}
	return sink.Records()
}

// storedBytes returns the size of the packed carriers for each record, without a table's index. A frame gets the
// transactions that wait for a group commit: one in a quiet exchange, and many in a busy one.
func storedBytes(b testing.TB, rs []record.Record, waiting int) float64 {
	s := begin(b)
	for from, to, ended := 0, 1, 0; to <= len(rs); to++ {
		if isLast(&rs[to-1]) {
			ended++
		}
		if ended == waiting || to == len(rs) {
			s.write(b, rs[from:to], RecordsMax)
			from, ended = to, 0
		}
	}
	packed, ok := record.PackRecords(nil, s.stored)
	if !ok {
		b.Fatal("the carriers cannot be packed")
	}
	return float64(len(packed)) / float64(len(rs))
}

func TestEngineRecordsStaySmall(t *testing.T) {
	long.Scenario(t)
	for _, instruments := range []int{1, 3, 1000} {
		rs := traded(t, instruments)
		quiet, busy := storedBytes(t, rs, 1), storedBytes(t, rs, 32)
		t.Logf("%d instruments: %.1f bytes a record when quiet, %.1f when busy", instruments, quiet, busy)
		if quiet > record.Size || busy > record.Size/2 {
			t.Error("the frames are too large")
		}
	}
}

func BenchmarkStoredBytes(b *testing.B) {
	for _, instruments := range []int{1, 3, 1000} {
		rs := traded(b, instruments)
		for _, waiting := range []int{1, 32, 1024} {
			b.Run(fmt.Sprintf("instruments=%d/transactions=%d", instruments, waiting), func(b *testing.B) {
				size := 0.0
				for b.Loop() {
					size = storedBytes(b, rs, waiting)
				}
				b.ReportMetric(size, "bytes/record")
			})
		}
	}
}

package tape

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
)

// ForgetTrades drops the trades, as if newer ones had taken their room.
func (t *Tape) ForgetTrades() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trades = nil
}

// withBusts returns random trades, busts and settlements, and the same with other records for the busts and their trades.
func withBusts(random *rand.Rand) (rs, stands []record.Record) {
	rs = traded(1, 10*minute, 80)
	stands = slices.Clone(rs)
	var today []int
	for i := range rs {
		switch e, dice := rs[i].TradeExecuted(), random.IntN(20); {
		case dice == 0:
			rs[i].Type, today = record.TypeSettlement, nil
			stands[i] = rs[i]
		case dice < 8 && len(today) > 0:
			k, header := random.IntN(len(today)), e.Header
			rs[i] = rs[today[k]]
			rs[i].Header = header
			rs[i].Type, stands[i].Type, stands[today[k]].Type = record.TypeTradeBusted, record.TypeOrderNamed, record.TypeOrderNamed
			today = slices.Delete(today, k, k+1)
		default:
			e.Price, e.TakerSide = 1+random.Int64N(9), record.Side(1+dice%2)
			stands[i], today = rs[i], append(today, i)
		}
	}
	return rs, stands
}

func TestATapeIsAsIfBustedTradesHadNotHappened(t *testing.T) {
	for seed := range uint64(200) {
		rs, stands := withBusts(rand.New(rand.NewPCG(seed, 0)))
		got, want := newTape(), newTape()
		got.cuts = &history.Cuts{}
		for some := range slices.Chunk(rs, 1+int(seed%9)) {
			if err := got.apply(t.Context(), some); err != nil {
				t.Fatal(err)
			}
		}
		want.take(stands)
		if !slices.Equal(got.trades, want.trades) || !slices.Equal(got.Bars(BarNanos, 0), want.Bars(BarNanos, 0)) {
			t.Fatalf("seed %d: bars %+v, want %+v", seed, got.bars, want.bars)
		}
	}
}

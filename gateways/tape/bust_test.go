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

func TestATapeIsAsIfBustedTradesHadNotHappened(t *testing.T) {
	for seed := range uint64(200) {
		random, rs := rand.New(rand.NewPCG(seed, 0)), traded(1, 10*minute, 80)
		var today []int
		stands := slices.Clone(rs)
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
		got, want := newTape(), newTape()
		got.cuts = &history.Cuts{}
		for some := range slices.Chunk(rs, 1+int(seed%9)) {
			if err := got.apply(t.Context(), some); err != nil {
				t.Fatal(err)
			}
		}
		want.take(stands)
		got.day.Time = want.day.Time // it may be up to a bar early
		if !slices.Equal(got.trades, want.trades) || !slices.Equal(got.Bars(BarNanos, 0), want.Bars(BarNanos, 0)) || got.Day() != want.Day() {
			t.Fatalf("seed %d: bars %+v, day %+v; want %+v, %+v", seed, got.bars, got.day, want.bars, want.day)
		}
	}
}

func TestABustKeepsTheDayBeyondItsBars(t *testing.T) {
	long, rs := newTape(), traded(1, minute, 10*barsMax+100)
	long.cuts = &history.Cuts{}
	bust := rs[len(rs)-1]
	bust.Type, bust.Seq = record.TypeTradeBusted, bust.Seq+1
	err := long.apply(t.Context(), append(rs, bust))
	if day, n := long.Day(), int64(len(rs)-1); err != nil || day.Open != 1 || day.High != n || day.Trades != n {
		t.Errorf("%+v, %v", day, err)
	}
}

package tape

import (
	"log/slog"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

const minute = int64(time.Minute)

// traded returns n trade records, one second apart, each a tick higher than the last.
func traded(first uint64, from int64, n int) []record.Record {
	rs := make([]record.Record, n)
	for i := range rs {
		r := &rs[i]
		r.Type, r.Seq, r.Time = record.TypeTradeExecuted, first+uint64(i), from+int64(i)*int64(time.Second)
		e := r.TradeExecuted()
		e.TradeID, e.Price, e.Volume = r.Seq, int64(r.Seq), 2
	}
	return rs
}

func newTape() *Tape { return New(nil, "IF2501", 1, slog.New(slog.DiscardHandler)) }

func TestBarsAreDrawnFromAllTrades(t *testing.T) {
	whole := newTape()
	whole.take(traded(1, 10*minute, 90)) // the stream's first record is among them
	bars := whole.Bars(minute, 0)
	want := []Bar{
		{Time: 10 * minute, Open: 1, High: 60, Low: 1, Close: 60, Volume: 120, Cost: 60 * 61, Trades: 60, FirstID: 1, LastID: 60},
		{Time: 11 * minute, Open: 61, High: 90, Low: 61, Close: 90, Volume: 60, Cost: 2 * (61 + 90) * 15, Trades: 30, FirstID: 61, LastID: 90},
	}
	if len(bars) != 2 || bars[0] != want[0] || bars[1] != want[1] {
		t.Errorf("%+v, want %+v", bars, want)
	}
	if later := whole.Bars(minute, 10*minute+1); len(later) != 1 || later[0] != want[1] {
		t.Errorf("later bars: %+v", later)
	}
}

// Trades before the first record read are unknown, so that record's bar is left out.
func TestABarWithoutItsBeginningIsLeftOut(t *testing.T) {
	part := newTape()
	part.take(traded(500, 10*minute+30*int64(time.Second), 60))
	if bars := part.Bars(minute, 0); len(bars) != 1 || bars[0].Time != 11*minute {
		t.Errorf("%+v", bars)
	}
	if from := part.TradesFrom(); from != 10*minute+30*int64(time.Second) {
		t.Errorf("trades are known from %d on", from)
	}
}

func TestATapeIsBounded(t *testing.T) {
	full := newTape()
	_, changed := full.After(0, 1)
	const n = 10*barsMax + 500
	for i := 0; i < n; i += 500 {
		full.take(traded(uint64(i+1), minute+int64(i)*int64(time.Second), 500))
	}
	<-changed
	all, _ := full.After(0, n)
	if len(all) != tradesMax || all[0].Time != full.TradesFrom()+int64(time.Second)-1 || all[len(all)-1].Seq < n {
		t.Errorf("%d trades from %d on, said to be all from %d on", len(all), all[0].Time, full.TradesFrom())
	}
	if full.Forgot(all[0].Seq-1) || !full.Forgot(1) {
		t.Errorf("the oldest trade is %d, and trades up to %d are said to be forgotten", all[0].Seq, full.forgot)
	}
	if last, _ := full.After(n-10, 3); len(last) != 3 || last[2].Seq != all[len(all)-1].Seq {
		t.Errorf("the last 3 trades: %+v", last)
	}
	if bars := full.Bars(BarNanos, 0); len(bars) != barsMax || bars[0].Trades != 10 {
		t.Errorf("%d bars, the first %+v", len(bars), bars[0])
	}
}

package final

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
)

func TestAParkedReaderResumesOnceThereIsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &Feed{streams: map[record.Symbol]*stream{}}
		a, b := record.MustSymbol("A"), record.MustSymbol("B")
		var resumed atomic.Int64
		park := func(symbol record.Symbol, next, spare uint64) bool {
			return f.Park(Position{symbol, next, spare}, func() { resumed.Add(1) })
		}
		if park(a, 5, 100) {
			t.Error("parked without a journal")
		}
		f.reset(true, 90)
		if park(a, 5, 89) || !park(a, 5, 100) || !park(b, 5, 100) {
			t.Error("a reader must be parked if the feed gets all records that it lacks, and only then")
		}
		for i, want := range []int64{0, 1, 1} {
			seq := uint64(4 + i)
			f.add(history.Transactions{Records: []*record.Record{{Header: record.Header{Instrument: a, Seq: seq, GlobalSeq: 96 + seq}}}})
			if synctest.Wait(); resumed.Load() != want {
				t.Errorf("%d have resumed after record %d", resumed.Load(), seq)
			}
		}
		if park(a, 6, 100) {
			t.Error("parked before a record that has come")
		}
		f.reset(false, 0)
		if synctest.Wait(); resumed.Load() != 2 {
			t.Errorf("%d have resumed after the reset", resumed.Load())
		}
	})
}

package final

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
)

// A reader whose records have left the feed is sent to the shard, unless it can spare them.
func TestAFeedIsBounded(t *testing.T) {
	f := &Feed{streams: map[record.Symbol]*stream{}, live: true}
	quiet, busy := record.MustSymbol("QUIET"), record.MustSymbol("BUSY")
	add := func(symbol record.Symbol, seq uint64) {
		f.add(history.Transactions{Records: []*record.Record{{Header: record.Header{Instrument: symbol, Seq: seq, GlobalSeq: f.through + 1}}}})
	}
	add(quiet, 7)
	for seq := range uint64(recentRecordsMax + 2) {
		add(busy, seq+1)
	}
	for _, c := range []struct {
		at      Position
		covered bool
		records int
	}{
		{Position{quiet, 7, 0}, false, 0},
		{Position{quiet, 8, 0}, true, 0},
		{Position{busy, 2, 0}, false, 0},
		{Position{busy, 3, 0}, true, recentRecordsMax},
		{Position{busy, 1, 2}, false, 0},
		{Position{busy, 1, 3}, true, recentRecordsMax},
		{Position{busy, 2 * recentRecordsMax, 0}, true, 0},
	} {
		if v := f.view(c.at); v.covered != c.covered || len(v.records) != c.records {
			t.Errorf("%v: covered %t with %d records, want %t with %d", c.at, v.covered, len(v.records), c.covered, c.records)
		}
	}
}

// Awaited reports whether a reader waits for a stream's next record.
func (f *Feed) Awaited(symbol record.Symbol) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stream(symbol).changed != nil
}

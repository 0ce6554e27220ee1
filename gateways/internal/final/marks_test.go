package final

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

func TestBeforeNamesAnEarlierRecord(t *testing.T) {
	var f Feed
	for n := range int64(1000) { // ten a second
		f.mark(&record.Record{Header: record.Header{GlobalSeq: uint64(n), Time: n * 1e8}})
	}
	for millis, want := range map[int64]uint64{40_000: 0, 41_000: 409, 50_900: 499, 200_000: 999} {
		if got := f.Before(time.UnixMilli(millis)); got != want {
			t.Errorf("before %d ms: record %d, want %d", millis, got, want)
		}
	}
}

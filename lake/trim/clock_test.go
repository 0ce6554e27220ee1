package trim

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lake/laketest"
)

func TestAClockThatIsAheadTrimsNothingEarly(t *testing.T) {
	s, l, records := laketest.StartShards(t, 1), openLake(t), laketest.Day(t, 1, 200)
	old, _ := parts(records)
	for i := range records {
		if records[i].Time = time.Now().UnixNano(); i < len(old) {
			records[i].Time -= int64(2 * time.Hour)
		}
	}
	bring(t, s, l, records)
	x := trimmer(t, s, l)
	x.round(t.Context(), time.Now().AddDate(0, 1, 0))
	if n := trimmedCount(t, x); n != uint64(len(old)) {
		t.Errorf("%d records were trimmed, and %d are old enough", n, len(old))
	}
}

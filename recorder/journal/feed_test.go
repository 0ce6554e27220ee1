package journal

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func TestAFeedKeepsMoreOnlyWhileASenderNeedsIt(t *testing.T) {
	const commit = 4096
	var f Feed
	addUpTo := func(end uint64) {
		for f.end < end {
			rs := make([]record.Record, commit)
			for i := range rs {
				rs[i].GlobalSeq = f.end + uint64(i) + 1
			}
			f.add(rs)
		}
	}
	f.older.move("slow", 0)
	addUpTo(neededRecords)
	if rs, _ := f.after(0); rs == nil {
		t.Error("the Sender must read the journal")
	}
	addUpTo(neededRecords + 3*commit)
	if f.records > neededRecords+commit {
		t.Errorf("%d records are kept for a Sender that stands still", f.records)
	}
	f.older.move("slow", f.end)
	addUpTo(f.end + commit)
	if f.records > feedRecords+commit {
		t.Errorf("%d records are kept for nobody", f.records)
	}
}

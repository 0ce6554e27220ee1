package final

import (
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// mark is the last record of a second.
type mark struct {
	time      int64 // Unix nanoseconds
	globalSeq uint64
}

// marksMax bounds the seconds with records that Before can look back.
const marksMax = 60

// mark notes a record's time. REQUIRES: mu held.
func (f *Feed) mark(r *record.Record) {
	if n := len(f.marks); n == 0 || f.marks[n-1].time/int64(time.Second) != r.Time/int64(time.Second) {
		f.marks = append(f.marks[max(0, n+1-marksMax):], mark{})
	}
	f.marks[len(f.marks)-1] = mark{r.Time, r.GlobalSeq}
}

// Through returns the global sequence number up to which the feed has read; 0 if it does not follow a journal.
func (f *Feed) Through() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.through
}

// Before returns the global sequence number of a record that the exchange wrote before t; 0 if it knows none.
func (f *Feed) Before(t time.Time) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range slices.Backward(f.marks) {
		if m.time < t.UnixNano() {
			return m.globalSeq
		}
	}
	return 0
}

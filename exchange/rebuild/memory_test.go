package rebuild

import (
	"bytes"
	"io"
	"runtime"
	"testing"
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
)

func allocatedBy(work func()) uintptr {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return uintptr(after.TotalAlloc - before.TotalAlloc)
}

// The remembered answers are most of a small venue's checkpoint, and take months to reach their bound. Each copy of
// them adds to every start, and to every round of the exporter.
func TestAnswersAreNotCopiedOnTheirWayThroughACheckpoint(t *testing.T) {
	const n, size = answers.Kept - 10, (answers.Kept - 10) * unsafe.Sizeof(answers.Answer{})
	s := &core.Snapshot{Accounts: []account.Account{{ID: 1}}}
	for id := range uint64(n) {
		s.Answers = answers.Append(s.Answers, answers.Answer{Account: 1, ID: id + 1, OrderID: id})
	}
	writing := allocatedBy(func() { noError(t, checkpoint.Write(io.Discard, "test", s)) })
	_, s, err := checkpoint.Read(bytes.NewReader(encoded(t, s)))
	noError(t, err)
	var b *Rebuilder
	restoring := allocatedBy(func() { b, err = After(s) })
	noError(t, err)
	if writing > size/2 || restoring > size/2 {
		t.Errorf("for %d bytes of answers, writing allocates %d and restoring %d", size, writing, restoring)
	}
	for id, e := uint64(0), b.Watch(nil); id < n; id += 97 {
		if a, ok := e.Answer(1, id+1); !ok || a.OrderID != id {
			t.Fatalf("answer %d: %+v", id+1, a)
		}
	}
}

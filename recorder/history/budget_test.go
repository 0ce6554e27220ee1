package history

import (
	"context"
	"errors"
	"io"
	"math"
	"testing"
	"testing/synctest"

	"github.com/countinghouse/countinghouse/record"
)

// fedRecords is a source that waits for the test's records.
type fedRecords chan record.Record

func (f fedRecords) Next() (*record.Record, error) {
	r, isOpen := <-f
	if !isOpen {
		return nil, io.EOF
	}
	return &r, nil
}

func TestFollowersTakeTurnsToReadFarPastAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const last = 2 * gapRecordsMin
		ended, stalled := make(chan error, 4), make(chan struct{})
		follow := func(ctx context.Context) fedRecords {
			in := make(fedRecords, last)
			for n := uint64(2); n <= last; n++ { // the first is missing
				in <- plain(n, true)
			}
			go func() {
				ended <- Source{}.Follow(0).read(ctx, &Reader{Source: in}, math.MaxUint64, func(Transactions) error {
					<-stalled
					return nil
				})
			}()
			synctest.Wait()
			return in
		}
		leaving, leave := context.WithCancel(t.Context())
		first, leaver, second, third := follow(t.Context()), follow(leaving), follow(t.Context()), follow(t.Context())
		const waits = last - gapRecordsMin - 2
		expectUnread := func(when string, want [4]int) {
			t.Helper()
			synctest.Wait()
			if got := [4]int{len(first), len(leaver), len(second), len(third)}; got != want {
				t.Errorf("%s: %v records are unread, want %v", when, got, want)
			}
		}
		leave()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("a follower that leaves: %v", err)
		}
		expectUnread("the first has the turn", [4]int{0, waits, waits, waits})
		first <- cut(last+1, 0, last, true)
		expectUnread("the first has found a cut, and its consumer stalls", [4]int{0, waits, 0, waits})
		close(second)
		expectUnread("the second has found none", [4]int{0, waits, 0, 0})
		close(stalled)
		close(first)
		close(third)
		if err := errors.Join(<-ended, <-ended, <-ended); err != nil {
			t.Error(err)
		}
	})
}

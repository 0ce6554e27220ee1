package query

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestSpillsLeaveAReserve(t *testing.T) {
	long.Scenario(t)
	var free atomic.Int64
	free.Store(100 << 30)
	c := connectTo(t, Config{
		Lake: must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})), MemoryBytes: 128 << 20, Threads: 1,
		diskOf: func(string) (space.Disk, bool) { return space.Disk{Free: free.Load()}, true },
	})
	const limit = "select current_setting('" + spillSetting + "')"
	expect(t, c, map[string]string{limit: "10.0 GiB"})
	free.Store(reserveBytes - 1)
	for deadline := time.Now().Add(time.Minute); answer(t, c, limit) != "0 bytes"; time.Sleep(roomEvery / 10) {
		if time.Now().After(deadline) {
			t.Fatalf("the limit stays %s", answer(t, c, limit))
		}
	}
	_, err := outcome(t, c, "select count(distinct md5(range::text) || repeat('x', 200)) from range(1_000_000)")
	if !errors.Is(err, ErrSpill) {
		t.Errorf("a query that spills: %v", err)
	}
}

// The race detector allocates, and makes pools drop what they hold.
//go:build linux && !race

package writer_test

import (
	"runtime"
	"testing"

	. "github.com/countinghouse/countinghouse"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// The counts include the embedded node, which runs in this process.
func TestARealTradeKeepsItsAllocationBudgets(t *testing.T) {
	long.Scenario(t)
	const trades, publishBudget, followBudget = 20_000, 0.9, 1.0
	w := openWriter(t, writerOptions(t, ""))
	allocationsOf := func(work func()) float64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		work()
		runtime.ReadMemStats(&after)
		return float64(after.Mallocs-before.Mallocs) / trades
	}
	if each := allocationsOf(func() { publishReal(t, w, trades) }); each > publishBudget {
		t.Errorf("%.2f allocations to publish a trade", each)
	}
	if each := allocationsOf(func() { followReal(t, w, trades) }); each > followBudget {
		t.Errorf("%.2f allocations to follow a trade", each)
	}
}

func publishReal(t testing.TB, w *Writer, n int) {
	t.Helper()
	trade := realTrade(1)
	for i := range uint64(n) {
		noError(t, w.Publish(i+1, trade))
	}
	noError(t, w.WaitDurable(t.Context()))
}

func followReal(t testing.TB, w *Writer, n int) {
	t.Helper()
	trades := 0
	for tx, err := range Follow(t.Context(), FollowOptions{Shards: w.Shards(), UntilNow: true}) {
		if err != nil {
			t.Fatal(err)
		}
		if tx.Events[0].Trade != nil {
			trades++
		}
	}
	if trades != n {
		t.Fatalf("%d trades of %d", trades, n)
	}
}

// BenchmarkFollow reads real trades from an embedded node.
func BenchmarkFollow(b *testing.B) {
	const trades = 40_000
	w := openWriter(b, writerOptions(b, ""))
	publishReal(b, w, trades)
	b.ReportAllocs()
	for b.Loop() {
		followReal(b, w, trades)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*trades), "ns/trade")
}

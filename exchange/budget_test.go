//go:build !race

package exchange

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestAStandbyKeepsItsAllocationBudget(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	x := open(t, testConfig(t, storage.Map()))
	fund(t, x)
	orders, rng := 0, rand.New(rand.NewPCG(4, 1))
	for orders < 20_000 {
		orders += trade(x, rng, 1000)
	}
	end := closeDrained(t, x).GlobalSeq
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s := follow(t, testConfig(t, storage.Map()))
	defer s.Close()
	caughtUp(t, s, end)
	runtime.ReadMemStats(&after)
	if each := float64(after.Mallocs-before.Mallocs) / float64(orders); each > 1.5 {
		t.Errorf("%.2f allocations for each order", each)
	}
}

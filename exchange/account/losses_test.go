package account

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Affords agrees with Spendable to the minor unit through fills, settlements, expiries and delistings, and mostly
// without visiting the positions.
func TestKeptLossesChangeNoDecision(t *testing.T) {
	const instruments, steps = widePositions + 100, 3000
	rng := rand.New(rand.NewPCG(1, 2))
	l, terms := testLedger(t, 1e12, 1e12, 1e12)
	l.KeepLosses()
	prices := make([]int64, instruments)
	fill := func(n int, i uint32) {
		o := order.Order{AccountIndex: i, Side: record.Side(1 + rng.IntN(2)), Offset: record.Net, Remaining: 1 + rng.Int64N(9)}
		prices[n] = 950 + rng.Int64N(100)
		l.Freeze(n, &o)
		l.Fill(n, &o, o.Remaining, prices[n], o.Remaining, 0)
	}
	for n := range instruments {
		if n > 0 {
			l.AddInstrument(terms)
		}
		fill(n, 0)
		fill(n, 1)
	}
	walks := 0
	for step := range steps {
		switch n := rng.IntN(len(prices)); rng.IntN(150) {
		case 0:
			l.CloseAll(n, terms.Turnover(900))
		case 1:
			l.CloseAll(n, terms.Turnover(900))
			l.RemoveInstruments(n)
			prices = slices.Delete(prices, n, n+1)
		case 2, 3, 4:
			prices[n] = 950
			l.Settle(n, prices[n])
		default:
			fill(n, rng.Uint32N(3))
		}
		i := uint32(0)
		if step%500 == 0 { // more has changed than this account holds
			i = 1
		}
		want := l.Spendable(0, i, prices)
		l.wide.visited = 0
		if !l.Affords(0, i, prices, want) {
			t.Fatalf("step %d: account %d cannot spend its %d", step, i, want)
		}
		if walks += min(l.wide.visited, 1); l.Affords(0, i, prices, want+1) {
			t.Fatalf("step %d: account %d can spend more than its %d", step, i, want)
		}
	}
	if walks > steps/50 {
		t.Errorf("%d of %d checks visited all positions", walks, steps)
	}
}

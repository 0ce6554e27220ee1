// The race detector allocates, and makes pools drop what they hold.
//go:build !race

package tables

import (
	"io"
	"testing"
)

func TestARealTradeKeepsItsAllocationBudget(t *testing.T) {
	const trades, budget = 5000, 1.0
	records := realTrades(trades)
	allocations := testing.AllocsPerRun(1, func() {
		for _, table := range []*Table{Trades, AssetEntries, PackedTexts} {
			if err := writeFinished(io.Discard, table, records); err != nil {
				t.Fatal(err)
			}
		}
	})
	if each := allocations / trades; each > budget {
		t.Errorf("%.2f allocations for each trade", each)
	}
}

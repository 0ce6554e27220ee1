package market

import (
	"fmt"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

func named(s record.Symbol) *Market { return &Market{Terms: order.Instrument{Symbol: s}} }

func TestIndex(t *testing.T) {
	x := NewIndex()
	var all []record.Symbol
	for _, format := range []string{"%d", "IF25%02d", "%016d", "%08dXXXXXXXX"} {
		for i := range 300 {
			s := record.MustSymbol(fmt.Sprintf(format, i))
			if v := x.Get(&s); v != nil {
				t.Fatalf("%s is found as %s before it was put in", s, v.Terms.Symbol)
			}
			x.Put(named(s))
			all = append(all, s)
		}
	}
	for _, s := range all {
		if got := x.Get(&s); got == nil || got.Terms.Symbol != s {
			t.Errorf("%s: %v", s, got)
		}
	}
	if got := x.Get(&record.Symbol{}); got != nil {
		t.Errorf("the empty name is %s", got.Terms.Symbol)
	}
}

// Names that count up must not cluster in the same slots.
func TestNamesSpread(t *testing.T) {
	x := NewIndex()
	for i := range 1000 {
		x.Put(named(record.MustSymbol(fmt.Sprintf("FUT-%06d", i))))
	}
	mask, steps := len(x.slots)-1, 0
	for i := range x.slots {
		if s := &x.slots[i]; s.market != nil {
			steps += (i - x.home(s.name)) & mask
		}
	}
	if steps > x.count {
		t.Errorf("%d symbols stand %d slots from home", x.count, steps)
	}
}

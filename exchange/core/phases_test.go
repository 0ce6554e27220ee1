package core

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// An auction at price 0 keeps that price when a small outbox splits it into several transactions. Its
// records rebuild the exchange.
func TestAuctionAtZeroInPortions(t *testing.T) {
	s := newScript(t)
	for line := range strings.SplitSeq(`list S options=below-zero,limit-in-ticks,margin-per-lot price_limit=50 lower=-67 upper=33 margin=500
open 1
open 2
deposit 1 90000
deposit 2 90000
sell S 2 open 1 @1
buy S 1 open 1 @1
phase S auction match@100
sell S 2 open 1 @-20
sell S 2 open 1 @-20
buy S 1 open 1 @0
buy S 1 open 1 @0
room 4
phase S continuous
room 100`, "\n") {
		if answer := s.run(strings.Fields(line)); strings.HasPrefix(answer, "refused") {
			t.Fatalf("%s: %s", line, answer)
		}
	}
	trades := 0
	for _, r := range s.sink.Records() {
		if r.Type != record.TypeTradeExecuted {
			continue
		}
		if trades++; trades > 1 && r.TradeExecuted().Price != 0 {
			t.Errorf("the auction traded at %d", r.TradeExecuted().Price)
		}
	}
	if trades != 3 {
		t.Errorf("%d trades, want 3", trades)
	}
	s.checkReplay()
}

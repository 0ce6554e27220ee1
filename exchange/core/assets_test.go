package core

import (
	"strings"
	"testing"
)

// Large offers of a base asset do not keep an instrument from expiring, because its lots are not positions.
func TestExpiryWithLargeOrdersForAnAsset(t *testing.T) {
	s := newScript(t)
	for line := range strings.SplitSeq(`list ETHBTC options=spot margin=1000000 closing=history-first position_limit=0 fee_open=0 fee_close=0 fee_close_today=0 base=ETH quote=BTC lot=1 tick_value=10000000000000 last_day=20250102
open 1
deposit-asset ETH 1 300
sell ETHBTC 1 open 100 @1000
sell ETHBTC 1 open 100 @1000
settle 20250102 ETHBTC=1000`, "\n") {
		if answer := s.run(strings.Fields(line)); strings.HasPrefix(answer, "refused") {
			t.Fatalf("%s: %s", line, answer)
		}
	}
	s.checkReplay()
}

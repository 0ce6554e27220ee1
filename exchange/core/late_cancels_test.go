package core

import "testing"

func TestCancelsTakeEffectRightAfterAnInterruptedAuction(t *testing.T) {
	s := newScript(t)
	s.do("list X; list Y; " + threeAccounts + "; open 4; deposit 4 30000; sell X 2 open 1 @900 fall@910; phase X auction")
	s.do("buy X 1 open 3 @1000; sell X 2 open 2 @990; sell X 2 open 1 @1010; buy X 1 open 1 @940")
	s.do("buy X 3 open 1 @950; buy Y 3 open 1 @950; buy Y 4 open 1 @950; countdown * 3 a 500; countdown Y 4 a 500")
	s.do("room 2") // enough for cancels, but not for a trade
	s.expect("phase X continuous", "refused: backlog-full")
	s.expect("cancel X 1 2", "refused: backlog-full")
	s.expect("cancel X 2 5", "refused: backlog-full") // of another account
	s.expect("cancel-all X 2", "0 cancelled backlog-full")
	s.expect("pass 500", "1 running")
	if n := s.e.Totals(); n.LiveOrders != 5 || n.Waiting != 1 {
		t.Errorf("only the orders in X should be left: %+v", n)
	}
	s.do("room 100; left 4") // for the trade, and one cancel
	s.expect("phase X continuous", "refused: backlog-full")
	s.do("left 100")
	s.expect("phase X continuous", "ok")
	if n := s.e.Totals(); n.LiveOrders != 1 || n.Waiting != 0 || s.e.markets[0].Traffic.Volume != 2 {
		t.Errorf("the auction should trade two lots, and leave one order: %+v", n)
	}
	s.expect("cancel X 1 5", "order 5 cancel")
	s.expect("pass 1", "0 running")
	s.checkReplay()
}

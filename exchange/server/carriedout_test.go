package server

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// An exchange that stops between executing a deposit and answering it must not answer Unavailable, or the other
// exchange would execute it again.
func TestADepositIsAnsweredAfterTheEnd(t *testing.T) {
	f := start(t, Options{})
	go func() {
		<-f.x.arrived
		f.x.Router().Close()
		f.x.release(nil)
	}()
	out, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 5, Durable: true})
	if err != nil || out.Balance != funds+5 || out.Available != funds+5 {
		t.Errorf("%v, %v", out, err)
	}
}

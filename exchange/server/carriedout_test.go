package server

import (
	"context"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// An exchange that stops between executing a deposit and answering it must not answer Unavailable, or the other
// exchange would execute it again.
func TestADepositIsAnsweredAfterTheEnd(t *testing.T) {
	f := start(t, Options{})
	f.confirmWith(t, func(context.Context, uint64) error {
		f.x.Router().Close()
		return nil
	})
	out, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 5})
	if err != nil || out.Balance != funds+5 || out.Available != funds+5 {
		t.Errorf("%v, %v", out, err)
	}
}

package server

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
)

// ruin opens accounts from id 11 on with the money for one lot each, and settles so
// that their available funds become negative.
func (f *fixture) ruin(t *testing.T, accounts int) *pb.SettleResponse {
	t.Helper()
	for i := range uint64(accounts) {
		if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: 11 + i}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: 11 + i, Amount: 14_200_000}); err != nil {
			t.Fatal(err)
		}
		b, s := buy(), sell()
		b.Account, b.Volume = 11+i, 1
		f.submit(t, s)
		if out := f.submit(t, b); out.State != pb.OrderState_ORDER_STATE_FILLED {
			t.Fatalf("%v", out)
		}
	}
	return f.settle(t)
}

// settle ends the day at prices far below those of the trades.
func (f *fixture) settle(t *testing.T) *pb.SettleResponse {
	t.Helper()
	prices := map[string]string{"IF2501": "3600.0", "IC2501": "5800.0", "IH2501": "2662.8"}
	var err error
	for range 1000 { // the outbox may have to create the next segment first
		var out *pb.SettleResponse
		if out, err = f.ctl.Settle(t.Context(), &pb.SettleRequest{Day: 20250106, Prices: prices}); err == nil {
			return out
		}
		time.Sleep(time.Millisecond)
	}
	t.Fatal(err)
	return nil
}

// The accounts that must be closed out can be listed at any time, page by page.
func TestCloseOuts(t *testing.T) {
	f := start(t, Options{})
	settled := f.ruin(t, 5)
	if fmt.Sprint(settled.CloseOut) != "[11 12 13 14 15]" || settled.UpdatesLate != 0 {
		t.Fatalf("%v", settled)
	}
	if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: 13, Amount: funds}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		r    *pb.CloseOutsRequest
		want string
	}{
		{&pb.CloseOutsRequest{}, "[11 12 14 15] false"}, {&pb.CloseOutsRequest{Limit: 2}, "[11 12] true"},
		{&pb.CloseOutsRequest{AfterAccount: 12, Limit: 2}, "[14 15] false"}, {&pb.CloseOutsRequest{AfterAccount: 15}, "[] false"},
	} {
		out, err := f.money.CloseOuts(t.Context(), c.r)
		if err != nil {
			t.Fatal(err)
		}
		ids := []uint64{}
		for _, a := range out.Accounts {
			view, err := f.money.Account(t.Context(), &pb.AccountRequest{Account: a.Account})
			if err != nil || a.Available >= 0 || view.Available != a.Available {
				t.Errorf("%v is %v, %v", a, view, err)
			}
			ids = append(ids, a.Account)
		}
		if got := fmt.Sprint(ids, out.More); got != c.want {
			t.Errorf("%v: %s, want %s", c.r, got, c.want)
		}
	}
	_, err := f.money.CloseOuts(t.Context(), &pb.CloseOutsRequest{AfterAccount: 99})
	refused(t, err, codes.NotFound, "unknown-account", "99")
	_, err = f.money.CloseOuts(t.Context(), &pb.CloseOutsRequest{Limit: 10_001})
	refused(t, err, codes.InvalidArgument, "malformed", "limit")
}

// Settle reports how many account updates did not fit into the outbox.
func TestSettleTellsWhatItSkipped(t *testing.T) {
	f := startWith(t, Options{}, func(c *exchange.Config) {
		c.SegmentRecords, c.QuotaBytes, c.HeadroomRecords = 64, 4*4096*4, -1
	})
	for range 6 {
		f.trade(t, 1)
	}
	const settlements = 3 // one for each instrument
	deadline := time.Now().Add(20 * time.Second)
	for f.x.Stats().Outbox.FreeRecords > settlements {
		_, _ = f.money.Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 1}) // refused while the next segment is created
		if time.Now().After(deadline) {
			t.Fatalf("the outbox does not fill: %+v", f.x.Stats().Outbox)
		}
	}
	if out := f.settle(t); out.UpdatesLate != 2 {
		t.Errorf("%v, want the updates of both accounts skipped", out)
	}
}

// An operator may close positions of accounts that can not pay, but may not open any.
func TestAnOperatorClosesOut(t *testing.T) {
	f := start(t, Options{})
	_, as := secured(t, f)
	operator := pb.NewOrderEntryClient(as(identity.Operator, ""))
	order := buy()
	f.submit(t, order)
	sell := &pb.SubmitRequest{Instrument: order.Instrument, Account: 2, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_OPEN, Price: order.Price, Volume: order.Volume}
	if _, err := operator.Submit(t.Context(), sell); status.Code(err) != codes.PermissionDenied {
		t.Errorf("an operator opens a position: %v", err)
	}
	if out := f.submit(t, sell); out.Filled != order.Volume {
		t.Fatalf("%v", out)
	}
	closing := &pb.SubmitRequest{Instrument: order.Instrument, Account: order.Account, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_CLOSE, Price: order.Price, Volume: order.Volume}
	if out, err := operator.Submit(t.Context(), closing); err != nil || out.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Errorf("an operator closes a position: %v, %v", out, err)
	}
}

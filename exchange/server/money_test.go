package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// confirming is a backend whose wait for the journal is a function.
type confirming struct {
	*backend
	wait func(ctx context.Context, globalSeq uint64) error
}

func (c confirming) WaitDurable(ctx context.Context, g uint64) error { return c.wait(ctx, g) }

func (f *fixture) confirmWith(t *testing.T, wait func(context.Context, uint64) error) {
	t.Helper()
	if err := f.server.Start(confirming{f.x, wait}); err != nil {
		t.Fatal(err)
	}
}

func TestMoneyMovesOnlyWithTheJournalsWord(t *testing.T) {
	f, ctx := start(t, Options{DurableWaitsMax: 1}), t.Context()
	f.server.durableWaits.Store(1) // traders have taken all of theirs
	errorOf := func(_ any, err error) error { return err }
	prices := map[string]string{"IF2501": middle, "IC2501": "5800.0", "IH2501": "2662.8"}
	for _, c := range []struct {
		name     string
		call     func() error
		repeated codes.Code
	}{
		{"deposit", func() error {
			return errorOf(f.money.Deposit(ctx, &pb.CashRequest{Account: 1, Amount: 5, Reference: 1}))
		}, codes.OK},
		{"withdrawal", func() error {
			return errorOf(f.money.Withdraw(ctx, &pb.CashRequest{Account: 1, Amount: 5, Reference: 2}))
		}, codes.OK},
		{"adjustment", func() error {
			return errorOf(pb.NewOperationsClient(f.conn).AdjustCash(ctx, &pb.AdjustCashRequest{Account: 1, Money: "5", Reference: 3}))
		}, codes.OK},
		{"settlement", func() error { return errorOf(f.ctl.Settle(ctx, &pb.SettleRequest{Day: 20250106, Prices: prices})) }, codes.InvalidArgument},
	} {
		before := f.x.Published()
		// The second and the third call are answered from memory.
		for _, outcome := range []error{subscriber.ErrFenced, subscriber.ErrFenced, nil} {
			awaited := make(chan uint64, 1)
			f.confirmWith(t, func(_ context.Context, g uint64) error {
				awaited <- g
				return outcome
			})
			want := codes.Unknown
			if outcome == nil {
				want = c.repeated
			}
			if err := c.call(); status.Code(err) != want || len(awaited) == 0 {
				t.Fatalf("%s, when the journal says %v: %v", c.name, outcome, err)
			}
			if g := <-awaited; g <= before || g != f.x.Published() {
				t.Errorf("%s: has waited for record %d of %d", c.name, g, f.x.Published())
			}
		}
	}
}

func TestAWithdrawalThatCannotWaitChangesNothing(t *testing.T) {
	f := start(t, Options{DurableWaitsMax: 1})
	f.server.actWaits.Store(1)
	before := f.x.Published()
	_, err := f.money.Withdraw(t.Context(), &pb.CashRequest{Account: 1, Amount: 5})
	if status.Code(err) != codes.ResourceExhausted || f.x.Published() != before {
		t.Error(err)
	}
}

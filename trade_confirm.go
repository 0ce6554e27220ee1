package countinghouse

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/calls/outcome"
	"github.com/countinghouse/countinghouse/internal/calls/resend"
)

// Confirm makes plain answers final. It waits until their requests are durable, and returns the answers that a takeover
// has undone, in the order given. Their requests had no effect: send them again if you still want them. Confirm changes
// nothing at the exchange, and skips the responses of requests that have failed.
//
// After an error, the answers that are not returned stay provisional. It wraps ErrUnknownOutcome if the exchange has
// forgotten a request of an earlier epoch, so confirm soon after OrderResponse.Epoch has changed.
func (t *Trader) Confirm(ctx context.Context, answers ...OrderResponse) (undone []OrderResponse, err error) {
	all := make([]outcome.Inquiry, len(answers))
	var open []*outcome.Inquiry
	for i, a := range answers {
		stamp := outcome.Stamp{Epoch: a.Epoch, OrderID: a.OrderID, GlobalSeq: a.GlobalSeq}
		all[i] = outcome.Inquiry{Account: a.Account, ClientOrderID: a.ClientOrderID, Stamp: stamp}
		hasFailed := a.OrderID == 0
		if a.Durable || hasFailed {
			all[i].Fate = outcome.Executed
		}
		open = append(open, &all[i])
	}
	slices.SortStableFunc(open, func(a, b *outcome.Inquiry) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	if err := t.inquireFinally(ctx, open); err != nil {
		return nil, fmt.Errorf("countinghouse: confirm: %w", err)
	}
	for i, q := range all {
		switch {
		case q.Fate == outcome.Absent, q.Fate == outcome.Replaced:
			undone = append(undone, answers[i])
		case q.Fate == outcome.Forgotten && err == nil:
			err = fmt.Errorf("countinghouse: client order id %d: %w: the exchange does not remember it: look for it with Follow", q.ClientOrderID, ErrUnknownOutcome)
		}
	}
	return undone, err
}

// inquireFinally is outcome.Inquire, once all that the active exchange has is durable. What it finds then stays.
func (t *Trader) inquireFinally(ctx context.Context, inquiries []*outcome.Inquiry) error {
	s := t.newSending(ctx, 0)
	defer s.release()
	ctx, cancel := s.bounded(ctx)
	defer cancel()
	mayPass := func(err error) bool { return resend.Unanswered(err) || isRateLimited(err) }
	return resend.Loop{Again: mayPass}.Do(ctx, func(ctx context.Context) error {
		if err := t.awaitDurable(ctx, inquiries); err != nil {
			return err
		}
		return outcome.Inquire(ctx, s, inquiries)
	})
}

var errNotDurableYet = status.Error(codes.Unavailable, "the exchange's records are not durable yet")

// awaitDurable returns once all that the active exchange has is durable. That settles the inquiries of its own epoch.
func (t *Trader) awaitDurable(ctx context.Context, inquiries []*outcome.Inquiry) error {
	for _, asking := range inquiries {
		if asking.Fate != outcome.Absent {
			continue
		}
		got, err := pb.NewOrderEntryClient(t.conn).LiveOrders(ctx, &pb.LiveOrdersRequest{Account: asking.Account, Limit: 1, Durable: true})
		switch {
		case resend.Reason(err) == "unknown-account": // the takeover has undone its opening too
			continue
		case err != nil:
			return err
		case got.NotDurable:
			return errNotDurableYet
		}
		for _, q := range inquiries {
			if q.Epoch == got.Epoch && got.Epoch != 0 {
				q.Fate = outcome.Executed
			}
		}
		break
	}
	return nil
}

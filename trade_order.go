package countinghouse

import (
	"context"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/calls/resend"
)

// lookupsMax bounds the calls of OrderStatus that one retry has under way.
const lookupsMax = 64

// orderTrace is what the active exchange has of an order.
type orderTrace uint8

const (
	orderAbsent orderTrace = iota
	orderExecuted
	orderForgotten // it may have been executed
)

// keepOrder prepares an attempt of SubmitAll. The exchange remembers no rejections. If the answer with one was lost, a
// retry could succeed after the later orders. So an open order is not sent again if only a later one was executed.
func (s *sending) keepOrder(ctx context.Context) error {
	rest := s.requests
	for len(rest) > 0 && !rest[0].isOpen {
		rest = rest[1:]
	}
	if len(rest) == 0 || !anyMayHaveRun(rest[1:]) {
		return nil
	}
	traces, err := s.lookUp(ctx, rest)
	if err != nil {
		return err
	}
	var laterHasRun, laterMayHaveRun bool
	for i := len(rest) - 1; i >= 0; i-- {
		q := &rest[i]
		if q.isAccepted() && traces[i] == orderAbsent {
			q.isOpen, q.err = true, status.Error(codes.Unavailable, "a takeover has undone the order")
		}
		switch {
		case !q.isOpen:
		case traces[i] == orderAbsent && laterMayHaveRun:
			q.giveUp("overtaken", "the order was not executed, and a retry would put it behind later orders of the call")
		case traces[i] == orderForgotten && laterHasRun:
			q.giveUp("too-old", "the exchange does not remember the order: look for it in the account's records")
		}
		laterHasRun = laterHasRun || traces[i] == orderExecuted
		laterMayHaveRun = laterMayHaveRun || traces[i] != orderAbsent
	}
	return nil
}

func anyMayHaveRun(requests []orderRequest) bool {
	for i := range requests {
		if requests[i].mayHaveRun {
			return true
		}
	}
	return false
}

func (q *orderRequest) giveUp(reason, message string) {
	q.isOpen, q.err = false, nil
	q.answer.RejectReason, q.answer.Message = reason, message
}

// lookUp returns the trace of each order. An earlier attempt may still be running. So it asks once more for the orders that
// seem absent although a later one is not.
func (s *sending) lookUp(ctx context.Context, orders []orderRequest) ([]orderTrace, error) {
	if !s.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, s.deadline)
		defer cancel()
	}
	traces := make([]orderTrace, len(orders))
	if err := s.traceAbsent(ctx, orders, traces); err != nil {
		return nil, err
	}
	last := len(traces) - 1
	for last > 0 && traces[last] == orderAbsent {
		last--
	}
	return traces, s.traceAbsent(ctx, orders[:last], traces)
}

// traceAbsent updates the traces that say orderAbsent.
func (s *sending) traceAbsent(ctx context.Context, orders []orderRequest, traces []orderTrace) error {
	lookups, ctx := errgroup.WithContext(ctx)
	lookups.SetLimit(lookupsMax)
	for i := range orders {
		q := &orders[i]
		isRejected := q.err == nil && !q.isAccepted() && !q.answer.TooOld()
		switch {
		case traces[i] != orderAbsent, !q.mayHaveRun, isRejected:
		case q.isAccepted() && q.answer.Durable:
			traces[i] = orderExecuted
		default:
			lookups.Go(func() (err error) {
				traces[i], err = s.trader.traceOf(ctx, &q.order)
				return err
			})
		}
	}
	return lookups.Wait()
}

func (t *Trader) traceOf(ctx context.Context, o *pb.SubmitRequest) (orderTrace, error) {
	isLimited := func(err error) bool { return status.Code(err) == codes.ResourceExhausted }
	err := resend.Loop{Again: isLimited}.Do(ctx, func(ctx context.Context) error {
		_, err := pb.NewOrderEntryClient(t.conn).OrderStatus(ctx, &pb.OrderStatusRequest{Account: o.Account, ClientOrderId: o.ClientOrderId})
		return err
	})
	switch resend.Reason(err) {
	case "too-old":
		return orderForgotten, nil
	case "unknown-order", "unknown-account", "not-your-account":
		return orderAbsent, nil
	}
	return orderExecuted, err
}

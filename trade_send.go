package countinghouse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/calls/batch"
	"github.com/countinghouse/countinghouse/internal/calls/outcome"
	"github.com/countinghouse/countinghouse/internal/calls/resend"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// sending repeats the requests of one call of a Trader until their outcomes are known. It is the call's outcome.Exchange,
// and is reused.
type sending struct {
	outcome.Call
	trader *Trader
	ended  error // why there was no further attempt, if time was over
	texts  wire.Texts
}

var (
	sendings = sync.Pool{New: func() any { return new(sending) }}

	errResendWithoutID = errors.New("countinghouse: Resend needs the ClientOrderID of the first attempt")
)

func (t *Trader) newSending(ctx context.Context, requests int) *sending {
	s := sendings.Get().(*sending)
	s.trader, s.Deadline, s.ended = t, time.Time{}, nil
	if _, has := ctx.Deadline(); !has {
		s.Deadline = time.Now().Add(requestTimeout)
	}
	s.Requests = slices.Grow(s.Requests[:0], requests)
	return s
}

func (s *sending) release() {
	if len(s.Requests) <= batch.CallsMax {
		sendings.Put(s)
	}
}

// add returns a new request, which still needs its message, and the value for its sent_after_global_seq.
func (s *sending) add(id uint64, isResend, durable bool) (q *outcome.Request, sentAfter uint64) {
	s.Requests = append(s.Requests, outcome.Request{ID: id, Durable: durable, MayHaveRun: isResend, IsOpen: true, Err: batch.ErrNotRun})
	q = &s.Requests[len(s.Requests)-1]
	switch {
	case isResend && id == 0:
		q.IsOpen, q.Err = false, errResendWithoutID
	case id == 0:
		q.ID = s.trader.nextID()
	}
	if !isResend {
		sentAfter = s.trader.durable.Load()
	}
	return q, sentAfter
}

// text returns a price as the protocol has it, or "" for nil.
func (s *sending) text(price *Decimal) string {
	if price == nil {
		return ""
	}
	var room [32]byte
	return s.texts.String(price.appendTo(room[:0]))
}

// runOne runs a lone request of an account, and releases s.
func (s *sending) runOne(ctx context.Context, account uint64) (OrderResponse, error) {
	defer s.release()
	s.run(ctx)
	return s.result(0, account)
}

func (s *sending) run(ctx context.Context) {
	err := resend.Loop{Until: s.Deadline}.Do(ctx, func(ctx context.Context) error { return s.Attempt(ctx, s) })
	s.Finish()
	s.ended = ctx.Err()
	if s.ended == nil && err != nil && resend.Unanswered(err) {
		s.ended = context.DeadlineExceeded
	}
}

// Do implements outcome.Exchange.
func (s *sending) Do(ctx context.Context, deadline time.Time, calls []batch.Call) {
	conn := s.trader.batches
	if len(s.Requests) > 1 {
		conn = s.trader.ordered
	}
	conn.Do(ctx, deadline, calls)
}

// bounded returns a context that ends at the call's deadline.
func (s *sending) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.Deadline.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, s.Deadline)
}

func isRateLimited(err error) bool { return status.Code(err) == codes.ResourceExhausted }

// LookUp implements outcome.Exchange.
func (s *sending) LookUp(ctx context.Context, inquiries []*outcome.Inquiry) error {
	ctx, cancel := s.bounded(ctx)
	defer cancel()
	lookUps, ctx := errgroup.WithContext(ctx)
	for _, q := range inquiries {
		lookUps.Go(func() error {
			return resend.Loop{Again: isRateLimited}.Do(ctx, func(ctx context.Context) error {
				got, err := pb.NewOrderEntryClient(s.trader.conn).OrderStatus(ctx, &pb.OrderStatusRequest{Account: q.Account, ClientOrderId: q.ClientOrderID})
				return q.Take(got.GetAnswer(), err)
			})
		})
	}
	return lookUps.Wait()
}

func (s *sending) result(i int, account uint64) (OrderResponse, error) {
	q := &s.Requests[i]
	unanswered := OrderResponse{ClientOrderID: q.ID}
	switch {
	case q.ID == 0:
		return unanswered, q.Err
	case q.Err != nil && !q.MayHaveRun:
		return unanswered, fmt.Errorf("countinghouse: the request had no effect: %w", errors.Join(q.Err, s.ended))
	case q.Err != nil:
		return unanswered, fmt.Errorf("countinghouse: client order id %d: %w: %w", q.ID, ErrUnknownOutcome, errors.Join(q.Err, s.ended))
	case q.Answer.TooOld():
		return unanswered, fmt.Errorf("countinghouse: client order id %d: %w: %s", q.ID, ErrUnknownOutcome, q.Answer.Message)
	case q.Answer.RejectReason != "":
		return unanswered, &RejectedError{q.Answer.RejectReason, q.Answer.Message}
	case q.Answer.Durable:
		s.trader.durable.Store(q.Answer.GlobalSeq)
	}
	return responseOf(&q.Answer, account), nil
}

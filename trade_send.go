package countinghouse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/calls/batch"
	"github.com/countinghouse/countinghouse/internal/calls/resend"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// sending repeats the requests of one call of a Trader until their outcomes are known. It is reused.
type sending struct {
	trader   *Trader
	deadline time.Time // zero if the context has one
	ended    error     // why there was no further attempt, if time was over
	requests []orderRequest
	open     []*orderRequest // of the present attempt
	calls    []batch.Call
	texts    wire.Texts
}

// orderRequest is an order, amend or cancel, and what is known of its outcome.
type orderRequest struct {
	message       proto.Message
	order         pb.SubmitRequest // the message of an order
	id, sentAfter uint64
	durable       bool

	mayHaveRun bool
	isOpen     bool  // another attempt may settle it
	err        error // in place of the answer
	answer     pb.OrderResponse
}

var (
	sendings = sync.Pool{New: func() any { return new(sending) }}

	errResendWithoutID = errors.New("countinghouse: Resend needs the ClientOrderID of the first attempt")
)

func (t *Trader) newSending(requests int) *sending {
	s := sendings.Get().(*sending)
	s.trader, s.deadline, s.ended = t, time.Time{}, nil
	s.requests = slices.Grow(s.requests[:0], requests)
	return s
}

func (s *sending) release() {
	if len(s.requests) <= batch.CallsMax {
		sendings.Put(s)
	}
}

// add returns a new request, which still needs its message.
func (s *sending) add(id uint64, isResend, durable bool) *orderRequest {
	s.requests = append(s.requests, orderRequest{id: id, durable: durable, mayHaveRun: isResend, isOpen: true, err: batch.ErrNotRun})
	q := &s.requests[len(s.requests)-1]
	switch {
	case isResend && id == 0:
		q.isOpen, q.err = false, errResendWithoutID
	case id == 0:
		q.id = s.trader.nextID()
	}
	if !isResend {
		q.sentAfter = s.trader.durable.Load()
	}
	return q
}

// text returns a price as the protocol has it, or "" for nil.
func (s *sending) text(price *Decimal) string {
	if price == nil {
		return ""
	}
	var room [32]byte
	return s.texts.String(price.appendTo(room[:0]))
}

// runOne runs a lone request, and releases s.
func (s *sending) runOne(ctx context.Context) (OrderResponse, error) {
	defer s.release()
	s.run(ctx)
	return s.result(0)
}

func (s *sending) run(ctx context.Context) {
	if _, has := ctx.Deadline(); !has {
		s.deadline = time.Now().Add(requestTimeout)
	}
	err := resend.Loop{Until: s.deadline}.Do(ctx, s.attempt)
	s.ended = ctx.Err()
	if s.ended == nil && err != nil && resend.Unanswered(err) {
		s.ended = context.DeadlineExceeded
	}
}

// attempt sends the open requests. If any stays open, it returns the error of the first.
func (s *sending) attempt(ctx context.Context) error {
	conn := s.trader.batches
	if len(s.requests) > 1 {
		conn = s.trader.ordered
		if err := s.keepOrder(ctx); err != nil {
			return err
		}
	}
	s.open, s.calls = s.open[:0], s.calls[:0]
	for i := range s.requests {
		if q := &s.requests[i]; q.isOpen {
			s.open, s.calls = append(s.open, q), append(s.calls, q.call())
		}
	}
	var firstOpen error
	for from := 0; from < len(s.calls) && firstOpen == nil; from += batch.CallsMax {
		to := min(from+batch.CallsMax, len(s.calls))
		conn.Do(ctx, s.deadline, s.calls[from:to])
		for i := from; i < to; i++ {
			s.open[i].take(&s.calls[i])
			if s.open[i].isOpen && firstOpen == nil {
				firstOpen = s.open[i].err
			}
		}
	}
	return firstOpen
}

func (q *orderRequest) call() batch.Call {
	switch m := q.message.(type) {
	case *pb.SubmitRequest:
		m.Resend = q.mayHaveRun
	case *pb.AmendRequest:
		m.Resend = q.mayHaveRun
	}
	return batch.Call{Request: q.message, Answer: &q.answer}
}

// take draws the conclusions from one attempt.
func (q *orderRequest) take(call *batch.Call) {
	q.err = call.Err
	mayBeUndone := q.isAccepted() && q.durable && !q.answer.Durable // by a takeover: the next exchange knows
	isInconclusive := q.err == nil && q.answer.Inconclusive(q.mayHaveRun)
	if mayBeUndone || isInconclusive {
		q.err = status.Error(codes.Unavailable, q.answer.Message)
	}
	q.isOpen = q.err != nil && resend.Unanswered(q.err)
	switch status.Code(q.err) {
	case codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented, codes.InvalidArgument:
	default:
		q.mayHaveRun = q.mayHaveRun || call.Reached != nil
	}
}

func (q *orderRequest) isAccepted() bool { return q.err == nil && q.answer.RejectReason == "" }

func (s *sending) result(i int) (OrderResponse, error) {
	q := &s.requests[i]
	unanswered := OrderResponse{ClientOrderID: q.id}
	switch {
	case q.id == 0:
		return unanswered, q.err
	case q.err != nil && !q.mayHaveRun:
		return unanswered, fmt.Errorf("countinghouse: the request had no effect: %w", errors.Join(q.err, s.ended))
	case q.err != nil:
		return unanswered, fmt.Errorf("countinghouse: client order id %d: %w: %w", q.id, ErrUnknownOutcome, errors.Join(q.err, s.ended))
	case q.answer.TooOld():
		return unanswered, fmt.Errorf("countinghouse: client order id %d: %w: %s", q.id, ErrUnknownOutcome, q.answer.Message)
	case q.answer.RejectReason != "":
		return unanswered, &RejectedError{q.answer.RejectReason, q.answer.Message}
	case q.answer.Durable:
		s.trader.durable.Store(q.answer.GlobalSeq)
	}
	return responseOf(&q.answer), nil
}

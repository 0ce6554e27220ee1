// Package outcome finds out what became of orders, amends and cancels, through lost answers and takeovers. It blocks only
// in an Exchange, so the simulator runs it.
package outcome

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/resend"
)

// Exchange is the way to whichever exchange is active.
type Exchange interface {
	// Do is batch.Conn.Do. It must keep the order of several calls, as batch.InOrder does.
	Do(ctx context.Context, deadline time.Time, calls []batch.Call)
	// LookUp calls OrderStatus for each inquiry, and passes the result to its Take.
	LookUp(ctx context.Context, inquiries []*Inquiry) error
}

// Request is an order, amend or cancel with a client order id, and what is known of its outcome.
type Request struct {
	Message proto.Message
	Order   pb.SubmitRequest // the message of an order
	ID      uint64
	Durable bool

	MayHaveRun bool
	IsOpen     bool  // another attempt may settle it
	Err        error // in place of the answer
	Answer     pb.OrderResponse
	isDoubted  bool // it was accepted, but a takeover may have come between its answer and a later one
}

// Call is one request, or several orders that must be executed in their order.
type Call struct {
	Requests []Request
	Deadline time.Time // of the answers; zero if the context has one

	open  []*Request // of the present attempt
	calls []batch.Call
}

var errDoubted = status.Error(codes.Unavailable, "a takeover may have undone the order")

// Attempt sends the open requests. It returns an error if the call needs another attempt, or the exchange does not tell
// what it has executed.
func (c *Call) Attempt(ctx context.Context, x Exchange) error {
	if err := c.keepOrder(ctx, x); err != nil {
		return err
	}
	firstOpen := c.send(ctx, x)
	hasDoubts := len(c.open) > 0 && c.markDoubts()
	if firstOpen == nil && hasDoubts {
		return errDoubted
	}
	return firstOpen
}

// Finish must follow the last attempt. An answer that is still doubted becomes an error. One that a later durable answer
// has proved becomes durable.
func (c *Call) Finish() {
	var provedThrough uint64
	for i := len(c.Requests) - 1; i >= 0; i-- {
		switch q := &c.Requests[i]; {
		case !q.IsAccepted():
		case q.isDoubted:
			q.Err = errDoubted
		case q.Answer.Durable:
			provedThrough = max(provedThrough, q.Answer.GlobalSeq)
		default:
			q.Answer.Durable = q.Answer.GlobalSeq != 0 && q.Answer.GlobalSeq <= provedThrough
		}
	}
}

// send returns the error of the first request that stays open.
func (c *Call) send(ctx context.Context, x Exchange) (firstOpen error) {
	c.open, c.calls = c.open[:0], c.calls[:0]
	for i := range c.Requests {
		if q := &c.Requests[i]; q.IsOpen {
			c.open, c.calls = append(c.open, q), append(c.calls, q.call())
		}
	}
	for from := 0; from < len(c.calls) && firstOpen == nil; from += batch.CallsMax {
		to := min(from+batch.CallsMax, len(c.calls))
		x.Do(ctx, c.Deadline, c.calls[from:to])
		for i := from; i < to; i++ {
			c.open[i].take(&c.calls[i])
			if c.open[i].IsOpen && firstOpen == nil {
				firstOpen = c.open[i].Err
			}
		}
	}
	return firstOpen
}

func (q *Request) call() batch.Call {
	switch m := q.Message.(type) {
	case *pb.SubmitRequest:
		m.Resend = q.MayHaveRun
	case *pb.AmendRequest:
		m.Resend = q.MayHaveRun
	}
	return batch.Call{Request: q.Message, Answer: &q.Answer}
}

// take draws the conclusions from one attempt.
func (q *Request) take(call *batch.Call) {
	q.Err = call.Err
	mayBeUndone := q.IsAccepted() && q.Durable && !q.Answer.Durable // by a takeover: the next exchange knows
	isInconclusive := q.Err == nil && q.Answer.Inconclusive(q.MayHaveRun)
	if mayBeUndone || isInconclusive {
		q.Err = status.Error(codes.Unavailable, q.Answer.Message)
	}
	q.IsOpen = q.Err != nil && resend.Unanswered(q.Err)
	switch status.Code(q.Err) {
	case codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented, codes.InvalidArgument:
	default:
		q.MayHaveRun = q.MayHaveRun || call.Reached != nil
	}
}

// IsAccepted reports whether the request has an answer that is no rejection.
func (q *Request) IsAccepted() bool { return q.Err == nil && q.Answer.RejectReason == "" }

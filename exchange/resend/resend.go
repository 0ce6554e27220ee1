// Package resend is the one loop in which clients repeat a request to the exchange until its outcome is known. The public
// Trader, the gateways and the tools use it. A connection of exchange/connect fails over between the attempts.
package resend

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// defaultPause is short against a takeover, which needs a few hundred milliseconds.
const defaultPause = 50 * time.Millisecond

// Loop says how a request is repeated. The zero value repeats while the outcome is unknown, until the context ends.
type Loop struct {
	Until   time.Time        // no further attempt begins later; zero for no limit
	Timeout time.Duration    // of one attempt; 0 for none
	Pause   time.Duration    // between two attempts
	Again   func(error) bool // in place of Unanswered
}

// Unanswered reports whether an error leaves the outcome of a call open, and another attempt may settle it.
func Unanswered(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || Reason(err) == "uncertain"
}

// Always is a Loop.Again for load generators, which have nobody to report an error to.
func Always(error) bool { return true }

// Reason returns the reason for which the exchange has refused a call, or "".
func Reason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if d, is := detail.(*pb.ErrorDetail); is {
			return d.Reason
		}
	}
	return ""
}

// Do makes an idempotent call at least once, and returns the error of the last attempt.
func (l Loop) Do(ctx context.Context, call func(context.Context) error) error {
	if l.Again == nil {
		l.Again = Unanswered
	}
	pause := cmp.Or(l.Pause, defaultPause)
	for {
		err := l.attempt(ctx, call)
		if err == nil || !l.Again(err) || !l.Until.IsZero() && time.Until(l.Until) < pause || !sleep.For(ctx, pause) {
			return err
		}
	}
}

func (l Loop) attempt(ctx context.Context, call func(context.Context) error) error {
	if l.Timeout == 0 {
		return call(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	return call(ctx)
}

// Order is Do for an order, amend or cancel with a client order id. sent says whether an earlier attempt may have been
// executed, and Order sets it after each one: pass the request's Resend field, if it has one.
//
// An answer that leaves the outcome open counts as Unavailable. The exception is too-old, which no retry can settle.
func (l Loop) Order(ctx context.Context, sent *bool, call func(context.Context) (*pb.OrderResponse, error)) (got *pb.OrderResponse, err error) {
	err = l.Do(ctx, func(ctx context.Context) (err error) {
		if got, err = call(ctx); err == nil && got.Inconclusive(*sent) {
			got, err = nil, status.Error(codes.Unavailable, got.Message)
		}
		*sent = true
		return err
	})
	return got, err
}

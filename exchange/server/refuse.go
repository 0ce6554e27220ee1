package server

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// grpcCodes maps reasons to status codes for generic clients. All other reasons map to
// InvalidArgument.
var grpcCodes = map[risk.Reason]codes.Code{
	risk.UnknownInstrument:    codes.NotFound,
	risk.UnknownAccount:       codes.NotFound,
	risk.UnknownOrder:         codes.NotFound,
	risk.UnknownTrade:         codes.NotFound,
	risk.TradeSettled:         codes.FailedPrecondition,
	risk.UnknownParticipant:   codes.NotFound,
	risk.StoppedByOperator:    codes.PermissionDenied,
	risk.StoppedByParticipant: codes.FailedPrecondition,
	risk.AccountExists:        codes.AlreadyExists,
	risk.DuplicateID:          codes.AlreadyExists,
	risk.InsufficientFunds:    codes.FailedPrecondition,
	risk.NotYourAccount:       codes.PermissionDenied,
	risk.BookFull:             codes.ResourceExhausted,
	risk.BacklogFull:          codes.ResourceExhausted,
	risk.TooManyRequests:      codes.ResourceExhausted,
	risk.Overloaded:           codes.ResourceExhausted,
	risk.TooManyCountdowns:    codes.ResourceExhausted,
	risk.ClockInDoubt:         codes.FailedPrecondition,
	risk.Unavailable:          codes.Unavailable,
	risk.Uncertain:            codes.Unknown,
	risk.TooOld:               codes.Unknown,
}

// statusOf returns the status of a refused request, nil for risk.OK.
func statusOf(why risk.Reason, detail string) error {
	if why == risk.OK {
		return nil
	}
	code, ok := grpcCodes[why]
	if !ok {
		code = codes.InvalidArgument
	}
	message := why.Message()
	if detail != "" {
		message = detail + ": " + message
	}
	return newStatus(code, why.String(), message)
}

// uncertain returns the status of a request with an unknown outcome. The reason's own message fits only an expired lease.
func uncertain(cause string) error {
	return newStatus(codes.Unknown, risk.Uncertain.String(), cause+": ask for the outcome, or resend the request with the same id or reference")
}

// whyNotDurable explains why a wait for durability has failed.
func whyNotDurable(err error) string {
	switch {
	case errors.Is(err, subscriber.ErrFenced):
		return "another exchange has taken over: " + err.Error()
	case errors.Is(err, subscriber.ErrDiverged):
		return "the exchange has stopped, because storage holds another history: " + err.Error()
	case errors.Is(err, subscriber.ErrStopped):
		return "the exchange has stopped before storage confirmed the records, which stay in its outbox: " + err.Error()
	}
	return err.Error()
}

func invalid(field, format string, args ...any) error {
	return newStatus(codes.InvalidArgument, risk.Malformed.String(), field+": "+fmt.Sprintf(format, args...))
}

func newStatus(code codes.Code, reason, message string) error {
	st := status.New(code, reason+": "+message)
	if detailed, err := st.WithDetails(&pb.ErrorDetail{Reason: reason, Message: message}); err == nil {
		st = detailed
	}
	return st.Err()
}

package server

import (
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
)

// grpcCodes maps reasons to status codes for generic clients. All other reasons map to
// InvalidArgument.
var grpcCodes = map[risk.Reason]codes.Code{
	risk.UnknownInstrument:    codes.NotFound,
	risk.UnknownAccount:       codes.NotFound,
	risk.UnknownOrder:         codes.NotFound,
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
	risk.Unavailable:          codes.Unavailable,
	risk.Uncertain:            codes.Unknown,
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

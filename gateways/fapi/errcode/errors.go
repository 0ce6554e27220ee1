package errcode

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// Failure is an error response.
type Failure struct {
	Status int    `json:"-"` // HTTP status
	Code   int    `json:"code"`
	Msg    string `json:"msg"`
}

func (f *Failure) Error() string { return fmt.Sprintf("%d: %s", f.Code, f.Msg) }

// Fail returns a failure with HTTP status 400.
func Fail(code int, format string, args ...any) *Failure {
	return &Failure{Status: http.StatusBadRequest, Code: code, Msg: fmt.Sprintf(format, args...)}
}

// FailWith returns a failure with another HTTP status.
func FailWith(httpStatus, code int, format string, args ...any) *Failure {
	f := Fail(code, format, args...)
	f.Status = httpStatus
	return f
}

// reasons maps the exchange's reject reasons to codes. All others are OrderRefused.
var reasons = map[string]int{
	"malformed": Invalid, "unknown-instrument": Symbol, "unknown-account": NoKey, "not-your-account": NoKey,
	"trading-halted": Closed, "wrong-phase": Closed, "expired": Closed, "bad-volume": Volume, "off-tick": OffTick, "outside-limits": OutsideLimits,
	"insufficient-funds": Margin, "would-trade": WouldTrade, "would-trigger": TriggersAtOnce, "position-limit": PositionLimit, "duplicate-id": DuplicateID,
	"reduce-only": ReduceOnly, "insufficient-position": ReduceOnly, "order-lots": Volume, "too-many-requests": TooMany,
	"overloaded": Busy, "backlog-full": Busy, "book-full": Busy, "unavailable": Busy, "clock-in-doubt": Busy, "uncertain": Unknown, "too-old": Unknown,
}

// texts are the messages by which ccxt recognizes some errors. It knows these codes only if they come from the host
// names of the imitated exchange.
var texts = map[int]string{
	Closed:         "Market is closed.",
	Margin:         "Account has insufficient balance for requested action.",
	TriggersAtOnce: "Order would trigger immediately.",
}

// Refused returns the failure for one of the exchange's reject reasons.
func Refused(reason, message string) *Failure {
	code, known := reasons[reason]
	if !known {
		code = OrderRefused
	}
	if reason == "duplicate-id" { // the exchange names a remedy that clients of this API do not have
		message = "an earlier order of the account had this id, or had no id and the same signature: use another id, or query that order"
	}
	f := Fail(code, "%s: %s", reason, message)
	switch code {
	case Busy, Unknown:
		f.Status = http.StatusServiceUnavailable
	case TooMany:
		f.Status = http.StatusTooManyRequests
	case ReduceOnly: // the filter's name makes it an InvalidOrder to ccxt
		f.Msg = "ReduceOnly Order is rejected. Too few lots (of LOT_SIZE) are left to close: " + message
	}
	f.Msg = cmp.Or(texts[code], f.Msg)
	return f
}

// Of converts the error of a call to the exchange to a failure.
func Of(err error) *Failure {
	var own *Failure
	if errors.As(err, &own) {
		return own
	}
	st := status.Convert(err)
	if r := detail(st); r != nil {
		return Refused(r.Reason, r.Message)
	}
	switch st.Code() {
	case codes.InvalidArgument, codes.NotFound, codes.FailedPrecondition:
		return Fail(Invalid, "%s", st.Message())
	case codes.PermissionDenied, codes.Unauthenticated:
		return FailWith(http.StatusUnauthorized, NoKey, "%s", st.Message())
	case codes.ResourceExhausted:
		return FailWith(http.StatusTooManyRequests, TooMany, "%s", st.Message())
	case codes.Unavailable:
		return FailWith(http.StatusServiceUnavailable, Busy, "the exchange or a shard does not answer: try again: %s", st.Message())
	}
	return FailWith(http.StatusServiceUnavailable, Unknown, "the exchange has not answered: ask what became of the request: %s", st.Message())
}

// Reason returns the exchange's reason in the error of a call, or "".
func Reason(err error) string { return detail(status.Convert(err)).GetReason() }

func detail(st *status.Status) *pb.ErrorDetail {
	for _, d := range st.Details() {
		if r, is := d.(*pb.ErrorDetail); is {
			return r
		}
	}
	return nil
}

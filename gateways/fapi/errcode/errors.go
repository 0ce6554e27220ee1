package errcode

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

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
	"insufficient-funds": Funds, "would-trade": WouldTrade, "would-trigger": WouldTrigger,
	"overloaded": Busy, "backlog-full": Busy, "book-full": Busy, "unavailable": Busy, "uncertain": Unknown, "too-old": Unknown,
}

// marketClosed is the exact text by which ccxt recognizes a closed market.
const marketClosed = "Market is closed."

// Refused returns the failure for one of the exchange's reject reasons.
func Refused(reason, message string) *Failure {
	code, known := reasons[reason]
	if !known {
		code = OrderRefused
	}
	if reason == "duplicate-id" { // the exchange names a remedy that clients of this API do not have
		message = "an earlier order of the account had this id: use another one, or query that order by this id"
	}
	f := Fail(code, "%s: %s", reason, message)
	switch code {
	case Busy, Unknown:
		f.Status = http.StatusServiceUnavailable
	case Closed:
		f.Msg = marketClosed
	}
	return f
}

// Of converts the error of a call to the exchange to a failure.
func Of(err error) *Failure {
	var own *Failure
	if errors.As(err, &own) {
		return own
	}
	st := status.Convert(err)
	if i := slices.IndexFunc(st.Details(), func(d any) bool { _, is := d.(*pb.ErrorDetail); return is }); i >= 0 {
		r := st.Details()[i].(*pb.ErrorDetail)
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

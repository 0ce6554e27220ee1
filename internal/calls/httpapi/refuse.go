// Package httpapi writes errors and server-sent events in the same way for all HTTP servers.
package httpapi

import (
	"fmt"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
)

// httpCodes maps gRPC codes to HTTP status codes. All others are internal errors.
var httpCodes = map[codes.Code]int{
	codes.InvalidArgument:    http.StatusBadRequest,
	codes.FailedPrecondition: http.StatusBadRequest,
	codes.DeadlineExceeded:   http.StatusGatewayTimeout,
	codes.OutOfRange:         http.StatusGone,
	codes.DataLoss:           http.StatusConflict,
	codes.NotFound:           http.StatusNotFound,
	codes.AlreadyExists:      http.StatusConflict,
	codes.PermissionDenied:   http.StatusForbidden,
	codes.Unauthenticated:    http.StatusUnauthorized,
	codes.ResourceExhausted:  http.StatusTooManyRequests,
	codes.Unimplemented:      http.StatusNotImplemented,
	codes.Unavailable:        http.StatusServiceUnavailable,
}

// StatusText returns an error as REST calls get it: code, message and details.
func StatusText(err error) string {
	text, failed := protojson.Marshal(status.Convert(err).Proto())
	if failed != nil { // a detail of a type that is not known here
		return fmt.Sprintf(`{"code":%d,"message":%q}`, status.Code(err), status.Convert(err).Message())
	}
	return string(text)
}

// Refuse answers a request with an error.
func Refuse(w http.ResponseWriter, err error) {
	code, known := httpCodes[status.Code(err)]
	if !known {
		code = http.StatusInternalServerError
	}
	RefuseAs(w, code, err)
}

// RefuseAs is Refuse with a given HTTP status code.
func RefuseAs(w http.ResponseWriter, code int, err error) {
	w.Header().Set("Content-Type", "application/json")
	if code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(code)
	fmt.Fprintln(w, StatusText(err))
}

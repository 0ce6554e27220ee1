package sqlhttp

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// reply is the answer to one request, whole or in parts. Once a part is sent, a failure can only break the connection.
// HTTP's framing then tells the caller that the body is not whole.
type reply struct {
	w        http.ResponseWriter
	isCSV    bool
	hasBegun bool
	limit    *time.Timer // cancels the statement
}

func newReply(w http.ResponseWriter, isCSV bool, cancel context.CancelCauseFunc) *reply {
	return &reply{w: w, isCSV: isCSV, limit: time.AfterFunc(statementWait, func() { cancel(context.DeadlineExceeded) })}
}

func (r *reply) sendPart(text []byte) error {
	if !r.hasBegun {
		r.limit.Reset(partsWait)
	}
	return r.write(text)
}

func (r *reply) finish(text []byte) {
	if !r.hasBegun {
		r.w.Header().Set("Content-Length", strconv.Itoa(len(text))) // the caller can tell a broken transfer
	}
	_ = r.write(text) // the caller has gone
}

func (r *reply) fail(err error) {
	if r.hasBegun {
		panic(http.ErrAbortHandler) //nolint:forbidigo // net/http's way to break off a response
	}
	httpapi.Refuse(r.w, err)
}

func (r *reply) write(text []byte) error {
	if !r.hasBegun {
		r.hasBegun = true
		r.w.Header().Set("Content-Type", "application/json")
		if r.isCSV {
			r.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		}
		r.w.Header().Set("Cache-Control", "no-store")
	}
	_ = http.NewResponseController(r.w).SetWriteDeadline(time.Now().Add(transferWait)) // if it fails, so does the write
	_, err := r.w.Write(text)
	return err
}

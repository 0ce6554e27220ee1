package fapi

import (
	"net/http"
	"runtime/debug"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
)

// contain runs the work of a stream, and turns a panic into an error, as net/http does for a call. The process also
// serves FIX sessions, whose orders may be cancelled if it dies. work must release its locks with defer.
func (s *Server) contain(work func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.options.Log.Error("a stream has panicked", "panic", p, "stack", string(debug.Stack()))
			err = errcode.FailWith(http.StatusInternalServerError, errcode.Unknown, "internal error: see the gateway's log")
		}
	}()
	return work()
}

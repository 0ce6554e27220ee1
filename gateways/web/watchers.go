package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/httpapi"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// watchers restricts the page's updates to roles that may read all records.
func (s *Server) watchers(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.options.Access.TLS != nil {
			if id := callerOf(r.Context()); id == nil || id.Role != identity.Reader && id.Role != identity.Operator {
				httpapi.Refuse(w, status.Error(codes.PermissionDenied, "the page is for the roles reader and operator"))
				return
			}
		}
		next(w, r)
	})
}

// hello is the first event that a page gets.
type hello struct {
	// May says which of the page's buttons this caller may press.
	May map[string]bool `json:"may"`
}

func (s *Server) greeting(r *http.Request) hello {
	h := hello{May: map[string]bool{}}
	for name, method := range map[string]string{
		"halt": pb.Control_Halt_FullMethodName, "cancel": pb.OrderEntry_CancelAll_FullMethodName, "orders": pb.OrderEntry_LiveOrders_FullMethodName,
		"account": pb.Accounts_Account_FullMethodName, "stop": pb.Participants_SetTrading_FullMethodName,
	} {
		h.May[name] = s.options.Access.Check(callerOf(r.Context()), method) == nil
	}
	return h
}

// news sends a page everything that changes.
func (s *Server) news(w http.ResponseWriter, r *http.Request) {
	instrument := r.URL.Query().Get("instrument")
	switch {
	case instrument != "" && !s.options.Watch.Knows(instrument):
		httpapi.Refuse(w, status.Errorf(codes.NotFound, "instrument: %q is not listed, or the exchange has not answered yet", instrument))
		return
	case s.options.Watch.Watchers() >= s.options.Limits.WatchersMax:
		s.refuse(w, "watchers", http.StatusServiceUnavailable, status.Errorf(codes.ResourceExhausted, "%d pages are open already", s.options.Limits.WatchersMax))
		return
	}
	ctx, cancel := s.untilStop(r.Context())
	defer cancel()
	e := httpapi.NewEvents(w, s.options.Limits.ReadMax)
	text, err := json.Marshal(s.greeting(r))
	if err == nil {
		err = e.Send("hello", text)
	}
	if err == nil {
		_ = s.options.Watch.Follow(ctx, instrument, e.Send) // ends when the page closes or the server stops
	}
}

// life answers with an order's history.
func (s *Server) life(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.PathValue("order"), 10, 64)
	if err != nil {
		httpapi.Refuse(w, status.Errorf(codes.InvalidArgument, "order: %q is no order's number", r.PathValue("order")))
		return
	}
	if !s.options.Watch.Knows(r.PathValue("instrument")) {
		httpapi.Refuse(w, status.Errorf(codes.NotFound, "instrument: %q is not listed", r.PathValue("instrument")))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.options.Limits.CallMax)
	defer cancel()
	steps, err := s.options.Watch.Life(ctx, r.PathValue("instrument"), id)
	switch {
	case errors.Is(err, rpcerr.ErrTrimmed):
		httpapi.Refuse(w, status.Errorf(codes.NotFound, "order %d: %v", id, err))
	case err != nil:
		httpapi.Refuse(w, status.Errorf(codes.Unavailable, "the shard does not answer: %v", err))
	case steps == nil:
		httpapi.Refuse(w, status.Errorf(codes.NotFound, "order: nothing is stored of %d in %s", id, r.PathValue("instrument")))
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(steps) // fails only if the page has closed
	}
}

package web

import (
	"context"
	"encoding/json"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// seesAll reports whether the caller may read all records, and the state of the cluster.
func (s *Server) seesAll(ctx context.Context) bool {
	id := callerOf(ctx)
	return s.options.Access.TLS == nil || id != nil && (id.Role == identity.Reader || id.Role == identity.Operator)
}

// watchers restricts the page to those who see all, and to the trader whose identity the gateway has.
func (s *Server) watchers(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := callerOf(r.Context()); !s.seesAll(r.Context()) && (id == nil || id.Role != identity.Trader || *id != s.options.Access.TLS.Self()) {
			httpapi.Refuse(w, status.Error(codes.PermissionDenied, "the page is for readers and operators, and for traders at their own gateway"))
			return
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
	h := hello{May: map[string]bool{"cluster": s.seesAll(r.Context())}}
	for name, method := range map[string]string{
		"halt": pb.Control_Halt_FullMethodName, "cancel": pb.OrderEntry_CancelAll_FullMethodName, "orders": pb.OrderEntry_LiveOrders_FullMethodName,
		"account": pb.Accounts_Account_FullMethodName, "stop": pb.Participants_SetTrading_FullMethodName,
		"trade": pb.OrderEntry_Submit_FullMethodName, "cancelOne": pb.OrderEntry_Cancel_FullMethodName,
	} {
		h.May[name] = s.options.Access.Check(callerOf(r.Context()), method) == nil
	}
	return h
}

// news sends a page everything that changes.
func (s *Server) news(w http.ResponseWriter, r *http.Request) {
	instrument := r.URL.Query().Get("instrument")
	if instrument != "" {
		if err := s.options.Watch.Check(r.Context(), instrument); err != nil {
			httpapi.Refuse(w, err)
			return
		}
	}
	if s.options.Watch.Watchers() >= s.options.Limits.WatchersMax {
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
	follow := s.options.Watch.FollowMarket
	if s.seesAll(ctx) {
		follow = s.options.Watch.Follow
	}
	if err == nil {
		_ = follow(ctx, instrument, e.Send) // ends when the page closes or the server stops
	}
}

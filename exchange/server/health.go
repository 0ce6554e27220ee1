package server

import (
	"context"
	"fmt"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// leasedHealth denies ActiveService without a lease. So clients leave an exchange when it has handed over, which may be long
// before it stands by.
type leasedHealth struct {
	*health.Server
	x *current
}

// Check implements grpc_health_v1.HealthServer. With ActiveService it also names the history.
func (h leasedHealth) Check(ctx context.Context, r *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	t := h.x.Load()
	if r.Service != ActiveService || t == nil {
		return h.Server.Check(ctx, r)
	}
	if named, is := t.backend.(interface{ History() lineage.Name }); is {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(pb.HistoryTrailer, string(named.History()))) // fails only outside a call
	}
	if !t.lease.Holds() {
		return &grpc_health_v1.HealthCheckResponse{Status: grpc_health_v1.HealthCheckResponse_NOT_SERVING}, nil
	}
	return h.Server.Check(ctx, r)
}

// Alive answers liveness probes over HTTP. It returns 200 as long as the process can
// answer, even while it recovers.
func (s *Server) Alive() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ALIVE") })
}

// Ready answers readiness probes over HTTP: 200 while the health service reports SERVING, otherwise 503. The query can
// name a service, as in ?service=active.
func (s *Server) Ready() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, err := s.health.Check(r.Context(), &grpc_health_v1.HealthCheckRequest{Service: r.URL.Query().Get("service")})
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		if answer.Status != grpc_health_v1.HealthCheckResponse_SERVING {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintln(w, answer.Status)
	})
}

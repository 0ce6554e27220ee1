package storagenode

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// readiness is the health service. It checks the replica only when asked, because polling would keep waking an idle
// node.
type readiness struct {
	*health.Server
	s *Server
}

// checkReady updates the health service with the replica's readiness.
func (s *Server) checkReady() {
	st := grpc_health_v1.HealthCheckResponse_NOT_SERVING
	if s.replica.Ready() {
		st = grpc_health_v1.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus(ReadyService, st)
}

// Check implements grpc_health_v1.HealthServer.
func (h readiness) Check(ctx context.Context, r *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	if r.Service == ReadyService {
		h.s.checkReady()
	}
	return h.Server.Check(ctx, r)
}

// List implements grpc_health_v1.HealthServer.
func (h readiness) List(ctx context.Context, r *grpc_health_v1.HealthListRequest) (*grpc_health_v1.HealthListResponse, error) {
	h.s.checkReady()
	return h.Server.List(ctx, r)
}

// Watch implements grpc_health_v1.HealthServer.
func (h readiness) Watch(r *grpc_health_v1.HealthCheckRequest, stream grpc_health_v1.Health_WatchServer) error {
	if r.Service != ReadyService {
		return h.Server.Watch(r, stream)
	}
	ended := make(chan error, 1)
	go func() { ended <- h.Server.Watch(r, stream) }()
	ticker := time.NewTicker(readyCheckInterval)
	defer ticker.Stop()
	for {
		h.s.checkReady()
		select {
		case err := <-ended:
			return err
		case <-ticker.C:
		}
	}
}

// Health answers HTTP probes like the health service answers for the given service, "" or
// ReadyService: 200 if its status is SERVING, 503 otherwise. It reveals nothing that
// needs a certificate.
func (s *Server) Health(service string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, err := readiness{s.health, s}.Check(r.Context(), &grpc_health_v1.HealthCheckRequest{Service: service})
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

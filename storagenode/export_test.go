package storagenode

import (
	"context"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
)

// Services returns the services that the server serves.
func (s *Server) Services() map[string]grpc.ServiceInfo { return s.grpc.GetServiceInfo() }

// HoldMover leaves the turns of a move to MoveTurn. Call it before Serve.
func (s *Server) HoldMover() { s.mover.started.Do(func() {}) }

// MoveTurn takes one turn of the arriving move.
func (s *Server) MoveTurn(ctx context.Context) error {
	defer s.mover.disconnect()
	_, err := s.mover.turn(ctx)
	return err
}

// Relayed returns how many connections the server relays.
func (s *Server) Relayed() float64 { return testutil.ToFloat64(s.metrics.relayed) }

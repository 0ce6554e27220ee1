package sidecar

import (
	"context"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/internal/calls/feed"
	"github.com/countinghouse/countinghouse/internal/writer"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// Venue is the sidecar's server for several engines and their common feed, without certificates.
type Venue struct {
	Engines  pb.SidecarServer
	Clusters *feed.Common
	Exposure Exposure
	Log      *slog.Logger

	// Home, if set, is the writer in HomeDir. It answers the calls that name no engine: those for its role and its site.
	Home    *writer.Writer
	HomeDir string
}

// Serve answers until ctx is done or run returns.
func (v Venue) Serve(ctx context.Context, grpcOn, httpOn net.Listener, run func(context.Context) error) error {
	s := &server{venue: v.Engines, exposure: v.Exposure, log: v.Log, healthy: health.NewServer()}
	s.common = feed.NewCommonServer(v.Clusters, s.viewer, feed.Everybody)
	s.healthy.SetServingStatus(pb.Sidecar_ServiceDesc.ServiceName, healthpb.HealthCheckResponse_SERVING)
	if v.Home != nil {
		f := new(flags)
		f.Dir, f.Shards, f.Log = v.HomeDir, v.Home.Shards(), v.Log
		s.engine = &seat{flags: f, server: s, registry: prometheus.NewRegistry()}
		s.engine.sit(v.Home)
		disconnect, err := f.connect(ctx, s)
		if err != nil {
			return err
		}
		defer disconnect()
	}
	return s.serve(ctx, grpcOn, httpOn, run)
}

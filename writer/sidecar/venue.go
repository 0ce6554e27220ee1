package sidecar

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/feed"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

// Venue is the sidecar's server for several engines and their common feed, without certificates.
type Venue struct {
	Engines  pb.SidecarServer
	Clusters *feed.Common
	Front    Front
	Exposure Exposure
	Log      *slog.Logger

	// Home, if set, is the writer in HomeDir. It answers the calls that name no engine: those for its role and its site.
	Home         *writer.Writer
	HomeDir      string
	RegisterRole RegisterRole
}

// Front is what a venue serves over HTTP beyond the sidecar's own routes.
type Front struct {
	Routes map[string]http.Handler // by their patterns; they only read
	Page   http.Handler            // gets the paths outside the API; nil for none
}

// around adds the page to the API. Any site may link to the page, because its files hold no records.
func (f Front) around(api http.Handler) http.Handler {
	if f.Page == nil {
		return api
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/") || r.URL.Path == openAPIPath {
			api.ServeHTTP(w, r)
			return
		}
		f.Page.ServeHTTP(w, r)
	})
}

// Serve answers until ctx is done or run returns.
func (v Venue) Serve(ctx context.Context, grpcOn, httpOn net.Listener, run func(context.Context) error) error {
	s := &server{venue: v.Engines, front: v.Front, exposure: v.Exposure, log: v.Log, healthy: health.NewServer(), registerRole: v.RegisterRole}
	s.common = feed.NewCommonServer(v.Clusters, s.viewer, feed.Everybody)
	s.common.ShareProcess()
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

package sidecar

import (
	"context"
	"log/slog"
	"net"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// CommonFeed is the sidecar's server with the common feed, and without a writer.
type CommonFeed struct {
	Clusters *feed.Common
	TLS      *identity.Source // nil for none
	Users    localuser.Users  // who may call without TLS, beside root and the user of this process
	// GrantsAll gives each caller all clusters, unless it is a trader. Otherwise it gets those that it could read directly.
	GrantsAll bool
	Log       *slog.Logger
}

// Serve answers until ctx is done. httpOn may be nil.
func (f CommonFeed) Serve(ctx context.Context, grpcOn, httpOn net.Listener) error {
	s := &server{tls: f.TLS, exposure: Exposure{Users: f.Users}, log: f.Log, healthy: health.NewServer()}
	s.common = feed.NewCommonServer(f.Clusters, s.viewer, f.permit)
	return s.serve(ctx, grpcOn, httpOn, func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	})
}

// permit is a feed.Permit.
func (f CommonFeed) permit(ctx context.Context, cluster clusters.Cluster, source *identity.Source) error {
	isPlaintext := f.TLS == nil && cluster.TLSDir == ""
	if f.GrantsAll || isPlaintext || acceptsCaller(ctx, source) {
		return nil
	}
	return status.Error(codes.PermissionDenied, "you have shown no certificate that it accepts: select only your own clusters, or ask a feed that runs with --grant-all")
}

func acceptsCaller(ctx context.Context, source *identity.Source) bool {
	caller, isKnown := peer.FromContext(ctx)
	if source == nil || !isKnown {
		return false
	}
	shown, hasTLS := caller.AuthInfo.(credentials.TLSInfo)
	return hasTLS && source.ServerConfig().VerifyConnection(shown.State) == nil
}

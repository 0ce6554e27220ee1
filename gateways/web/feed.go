package web

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
)

// viewer returns what a caller sees of the feed. That is never more than the gateway's own certificate allows.
func (s *Server) viewer(ctx context.Context) (feed.Viewer, error) {
	caller, own := callerOf(ctx), s.options.Access.TLS
	switch {
	case s.options.Storage == nil:
		return feed.Viewer{}, status.Error(codes.Unimplemented, "this gateway has no feed: start it with --shards")
	case own == nil:
		return feed.Viewer{All: true}, nil
	case caller == nil:
		return feed.Viewer{}, status.Error(codes.Unauthenticated, "the connection has no certificate with an identity")
	}
	v, err := feed.ViewerOf(*caller)
	switch self := own.Self(); {
	case err != nil || self.Role != identity.Trader:
		return v, err
	case v.All || *caller == self:
		return feed.ViewerOf(self)
	}
	return feed.Viewer{}, status.Errorf(codes.PermissionDenied, "%s may not follow here: use a gateway with the same identity, or of the role reader", caller)
}

// gate checks the gRPC calls that go on to the exchange. The feed asks viewer instead.
func (s *Server) gate(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if info.FullMethod == feedpb.Feed_Follow_FullMethodName || info.FullMethod == feedpb.Lookups_Present_FullMethodName {
		return next(srv, stream)
	}
	return s.options.Access.gate(srv, stream, info, next)
}

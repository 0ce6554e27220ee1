package sidecar

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/calls/hangup"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	connectionsMax = 1024 // of each listener
	callsMax       = 256  // of a connection
	// verifyEvery is how often the certificate of an HTTP stream is checked again. Package identity does that for gRPC.
	verifyEvery = 2 * time.Second
	// stopGrace is how long running calls may take at a stop.
	stopGrace = 5 * time.Second
	// callWorkers goroutines are kept for calls. Growing the stack of a new one costs a short call a tenth of its time.
	callWorkers = 32
)

var everybody = []identity.Role{identity.Exchange, identity.Operator, identity.Reader, identity.Exporter, identity.Trader}

// access says which roles may call which method. The engine has the role exchange.
var access = identity.Access{
	pb.Sidecar_Publish_FullMethodName:   {identity.Exchange},
	pb.Sidecar_List_FullMethodName:      {identity.Exchange},
	pb.Sidecar_GetStatus_FullMethodName: {identity.Exchange, identity.Operator, identity.Reader},
	feedpb.Feed_Follow_FullMethodName:   everybody,

	feedpb.Lookups_Fills_FullMethodName:       everybody,
	feedpb.Lookups_Trades_FullMethodName:      everybody,
	feedpb.Lookups_OrderEvents_FullMethodName: everybody,
	feedpb.Lookups_Transfers_FullMethodName:   everybody,
	feedpb.Lookups_OrderStates_FullMethodName: everybody,
	feedpb.Lookups_Holdings_FullMethodName:    everybody,
	feedpb.Lookups_Depth_FullMethodName:       everybody,
	feedpb.Lookups_Present_FullMethodName:     everybody,
	feedpb.Lookups_Ask_FullMethodName:         everybody,

	recorderpb.Sites_Status_FullMethodName:  {identity.Exchange, identity.Operator, identity.Reader},
	recorderpb.Sites_Read_FullMethodName:    {identity.Exchange, identity.Operator, identity.Reader},
	recorderpb.Sites_Switch_FullMethodName:  {identity.Operator},
	recorderpb.Sites_Promote_FullMethodName: {identity.Operator},

	pairhost.RoleMethod:                           {identity.Exchange, identity.Operator, identity.Reader},
	recorderpb.Pair_Heartbeat_FullMethodName:      {identity.Exchange},
	recorderpb.Pair_Heartbeats_FullMethodName:     {identity.Exchange},
	recorderpb.Pair_Handover_FullMethodName:       {identity.Exchange, identity.Operator}, // see pairSites
	recorderpb.Takeover_AcceptLoss_FullMethodName: {identity.Operator},
	storagepb.Relay_Tunnel_FullMethodName:         {identity.Exchange},

	healthpb.Health_Check_FullMethodName: everybody,
	healthpb.Health_List_FullMethodName:  everybody,
	healthpb.Health_Watch_FullMethodName: everybody,
}

// server is a running sidecar.
type server struct {
	engine  *seat            // nil if it serves only the feed
	venue   pb.SidecarServer // if set, it publishes in place of engine
	site    *host.Site       // nil if it serves only the common feed
	common  *feed.Server     // if set, it takes the place of the feed of storage
	front   Front
	healthy *health.Server
	storage *client.Client
	lake    *feed.LakeServer
	tls     *identity.Source // nil for none
	log     *slog.Logger

	registry     prometheus.Registerer // nil with common
	hasNode      bool                  // its writer's storage node runs in this process
	registerRole RegisterRole          // needed with engine
	exposure     Exposure
	announced    atomic.Bool // it has said that it is ready
}

// publishing returns nil if the server has only a feed.
func (s *server) publishing() pb.SidecarServer {
	switch {
	case s.venue != nil:
		return s.venue
	case s.engine != nil:
		return s.engine
	}
	return nil
}

// serve answers until ctx is done or run returns. httpOn may be nil.
func (s *server) serve(ctx context.Context, grpcOn, httpOn net.Listener, run func(context.Context) error) error {
	events := s.common
	if events == nil {
		events = feed.NewServer(feed.Source{Storage: s.storage, Lake: s.lake}, s.viewer)
		s.registry.MustRegister(events.Metrics())
	}
	if s.hasNode {
		events.ShareProcess()
	}
	grpcDoor := s.doorOf(grpcOn)
	s.exposure.isWebKeyed = httpOn != nil && s.doorOf(httpOn).entrance == forKeys
	calls := grpc.NewServer(append(s.grpcOptions(), grpcDoor.grpcOptions()...)...)
	events.Register(calls)
	pair := s.engine.paired()
	if s.site != nil {
		recorderpb.RegisterSitesServer(calls, pairSites{s.site, pair})
	}
	healthpb.RegisterHealthServer(calls, pairHealth{s.healthy, pair}) // the whole server, under the empty name, is serving already
	s.healthy.SetServingStatus(feedpb.Feed_ServiceDesc.ServiceName, healthpb.HealthCheckResponse_SERVING)
	if to := s.publishing(); to != nil {
		calls.RegisterService(withOwnLimit(pb.Sidecar_ServiceDesc), to)
	}
	if s.engine != nil {
		s.registerRole(calls, s.engine.role)
	}
	if pair != nil {
		recorderpb.RegisterPairServer(calls, pair.Member)
		recorderpb.RegisterTakeoverServer(calls, pair.Member)
		storagepb.RegisterRelayServer(calls, pair.Member)
	}
	g, serving := errgroup.WithContext(ctx)
	g.Go(func() error { return calls.Serve(grpcDoor.listen(grpcOn)) })
	web := &http.Server{Handler: s.handler(events), ReadHeaderTimeout: stopGrace, IdleTimeout: time.Minute, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug)}
	if httpOn != nil {
		httpDoor := s.doorOf(httpOn)
		httpOn, web.Handler = httpDoor.encrypt(httpDoor.listen(httpOn)), httpDoor.guard(web.Handler)
		if s.tls != nil {
			config := s.tls.ServerConfig()
			config.NextProtos = []string{"http/1.1"}
			httpOn = tls.NewListener(httpOn, config)
		}
		g.Go(func() error { return web.Serve(httpOn) })
	}
	failure := run(serving)
	s.healthy.Shutdown()
	if s.site != nil {
		s.site.Stop()
	}
	events.Stop()
	if pair != nil {
		pair.End()
		finish(web)
	}
	defer time.AfterFunc(stopGrace, calls.Stop).Stop()
	calls.GracefulStop()
	web.Close()
	switch err := g.Wait(); {
	case failure != nil:
		return failure
	case ctx.Err() == nil:
		return err
	}
	return nil
}

// finish lets the HTTP requests that have waited for a handover get their answers.
func finish(web *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), stopGrace)
	defer cancel()
	_ = web.Shutdown(ctx) // the caller closes what is left
}

func (s *server) grpcOptions() []grpc.ServerOption {
	options := []grpc.ServerOption{
		grpc.MaxConcurrentStreams(callsMax),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
		grpc.UnaryInterceptor(dropAbandoned), grpc.NumStreamWorkers(callWorkers),
		grpc.ConnectionTimeout(stopGrace), // a stop waits for silent connections
	}
	if s.tls == nil {
		return options
	}
	gate := identity.Gate{Access: access, Refused: func(method string, role identity.Role) { s.log.Debug("refused", "method", method, "role", role) }}
	return append(options, grpc.Creds(s.tls.Server()), grpc.ChainUnaryInterceptor(gate.Unary), grpc.ChainStreamInterceptor(gate.Stream))
}

// dropAbandoned is an interceptor that runs no request whose caller has gone.
func dropAbandoned(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := hangup.Check(ctx); err != nil {
		return nil, err
	}
	return next(ctx, request)
}

// callerKey is the context key of an HTTP caller's identity.
type callerKey struct{}

func (s *server) viewer(ctx context.Context) (feed.Viewer, error) {
	if s.tls == nil {
		return feed.Viewer{All: true}, nil
	}
	id, known := ctx.Value(callerKey{}).(identity.Identity)
	if !known {
		id, _ = identity.FromContext(ctx) // ViewerOf refuses the zero value
	}
	return feed.ViewerOf(id)
}

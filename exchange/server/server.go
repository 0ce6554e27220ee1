package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/access"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/server/metrics"
	"github.com/countinghouse/countinghouse/exchange/server/quota"
	_ "github.com/countinghouse/countinghouse/feedpb" // gateways serve the feed, and forward reflection to the exchange
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/calls/hangup"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Backend is the part of an exchange that the server needs; *exchange.Exchange is one.
type Backend interface {
	Router() *router.Router
	Fanout() *gateway.Fanout
	OnDurable(globalSeq uint64, done func(error))
	State() (core.State, error)
	Stats() exchange.Stats
	Config() exchange.Config
	Collector() prometheus.Collector
}

// Options configure a Server. A field that is zero has its default.
type Options struct {
	// ConnectionsMax bounds the connections of Serve and ServeReaders together. An eighth is kept for other exchanges
	// and the operator. Default 4096.
	ConnectionsMax int
	// ConnectionStreamsMax bounds the concurrent calls on one connection. Default 1024.
	ConnectionStreamsMax int
	// MessageBytesMax bounds a request. Default 256 KiB. A settlement may always have pb.SettleBytesMax.
	MessageBytesMax int
	// DurableWaitsMax bounds the requests that wait for durability, and
	// SessionDurableWaitsMax those of one session. Defaults 65536 and 16384.
	DurableWaitsMax, SessionDurableWaitsMax int
	// SessionAnswersMax bounds the answers that a session's client has not received
	// yet. At this limit the server stops reading the session's requests. Default 1024.
	SessionAnswersMax int
	// SubscribersMax bounds the concurrent Books and Executions streams. Default 256.
	SubscribersMax int
	// SubscriberEventsMax is how many events a subscriber may lag before it misses
	// some. Default gateway.DefaultRingEvents.
	SubscriberEventsMax int
	// BookPause is the minimum time between updates of one Books stream. Default 1 ms.
	BookPause time.Duration
	// ReaderAge is how long a connection of ServeReaders lasts. Default 30 s.
	ReaderAge time.Duration
	// Pair, if set, serves the calls of the cluster's other exchange. It answers even before Start. It may also be a
	// recorderpb.TakeoverServer and a storagepb.RelayServer.
	Pair recorderpb.PairServer
	// Describe, if set, adds the pair's state to the answer of Control.Role.
	Describe func(*pairhost.Role)
	// Partner, if set, is the connection to the other exchange. Requests that this one cannot accept are forwarded
	// there.
	Partner grpc.ClientConnInterface
	// Sites, if set, serves a second site. It answers even before Start, but Switch only at the active exchange.
	Sites recorderpb.SitesServer
	// Refusal, if set, returns why neither exchange of this site takes requests, or "".
	Refusal func() string
	// Metrics are served together with the server's own, even before Start.
	Metrics []prometheus.Collector
	// TLS, if set, holds the exchange's certificate and the authorities that it trusts.
	// Clients must then show a certificate of the cluster, and may call only what
	// access.Methods allows their role. Without TLS, connections are not encrypted, and anyone
	// may call anything. The caller must run the Source.
	TLS *identity.Source
}

func (o *Options) complete() error {
	for _, f := range []struct {
		name  string
		v     *int
		def   int
		limit int
	}{
		{"ConnectionsMax", &o.ConnectionsMax, connlimit.Default, connlimit.Highest},
		{"ConnectionStreamsMax", &o.ConnectionStreamsMax, 1024, 1 << 20},
		{"MessageBytesMax", &o.MessageBytesMax, 256 << 10, 16 << 20},
		{"DurableWaitsMax", &o.DurableWaitsMax, 65536, 1 << 24},
		{"SessionDurableWaitsMax", &o.SessionDurableWaitsMax, 16384, 1 << 24},
		{"SessionAnswersMax", &o.SessionAnswersMax, 1024, 1 << 20},
		{"SubscribersMax", &o.SubscribersMax, 256, 1 << 16},
		{"SubscriberEventsMax", &o.SubscriberEventsMax, gateway.DefaultRingEvents, 1 << 20},
	} {
		if *f.v == 0 {
			*f.v = f.def
		}
		if *f.v < 1 || *f.v > f.limit {
			return fmt.Errorf("exchange server: %s: %d: use 1 to %d", f.name, *f.v, f.limit)
		}
	}
	if o.ReaderAge == 0 {
		o.ReaderAge = 30 * time.Second
	}
	if o.ReaderAge < 0 {
		return fmt.Errorf("exchange server: ReaderAge: %v is negative", o.ReaderAge)
	}
	if o.BookPause == 0 {
		o.BookPause = time.Millisecond
	}
	if o.BookPause < 0 {
		return fmt.Errorf("exchange server: BookPause: %v is negative", o.BookPause)
	}
	return nil
}

// Server serves one exchange at a time, which may still be recovering. Until Start or
// StandBy, it answers only health checks, with NOT_SERVING, and metrics; all other calls fail
// with Unavailable. Call Serve, ServeReaders and Stop only once, and Start and StandBy from one
// goroutine.
type Server struct {
	x current // unused before the first backend

	options  Options
	grpc     *grpc.Server
	readers  *grpc.Server
	limit    *connlimit.Limit
	health   *health.Server
	metrics  *metrics.Server
	registry *prometheus.Registry

	durableWaits atomic.Int64
	actWaits     atomic.Int64 // see final
	singleWaits  singleWaits
	subscribers  quota.Slots
	waiting      sleep.Crowd // requests that wait for either exchange to become active
	relays       relays
	strangers    strangers
	operating    sync.Map // by instrument, a channel that is closed when its running bust ends

	stopping chan struct{} // closed to end the streams that would not end by themselves
	stop     sync.Once
}

// services are the names by which the health service knows the exchange's services; ""
// is all of them together.
var services = []string{
	"", pb.OrderEntry_ServiceDesc.ServiceName, pb.MarketData_ServiceDesc.ServiceName,
	pb.Accounts_ServiceDesc.ServiceName, pb.Participants_ServiceDesc.ServiceName, pb.Control_ServiceDesc.ServiceName,
	pb.Countdowns_ServiceDesc.ServiceName, pb.Operations_ServiceDesc.ServiceName, pb.BatchEntry_ServiceDesc.ServiceName,
}

// New returns a server that has no exchange yet.
func New(o Options) (*Server, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	s := &Server{options: o, metrics: metrics.NewServer(), stopping: make(chan struct{}), health: health.NewServer()}
	s.singleWaits.of = make(map[net.Addr]connectionWaits)
	s.relays.shared = make(map[caller]*relay)
	s.registry, s.limit = s.metrics.Register(), connlimit.New(o.ConnectionsMax, "exchange")
	s.registry.MustRegister(s.limit)
	for _, c := range o.Metrics {
		if err := s.registry.Register(c); err != nil {
			return nil, fmt.Errorf("exchange server: %w", err)
		}
	}
	if o.TLS != nil {
		s.registry.MustRegister(o.TLS)
	}
	s.grpc, s.readers = s.serving(0), s.serving(o.ReaderAge)
	s.setHealth(grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	return s, nil
}

// WindowBytes is the flow control window. It is fixed because gRPC would send a ping for each call to estimate it.
const WindowBytes = 1 << 20

// serving returns a gRPC server for all services. It asks clients to reconnect when their connection reaches age; 0
// means never.
func (s *Server) serving(age time.Duration) *grpc.Server {
	g := grpc.NewServer(append(s.protection(),
		s.limit.ServerOption(),
		grpc.MaxConcurrentStreams(uint32(s.options.ConnectionStreamsMax)),
		grpc.StaticStreamWindowSize(WindowBytes), grpc.StaticConnWindowSize(WindowBytes),
		grpc.MaxRecvMsgSize(max(s.options.MessageBytesMax, pb.SettleBytesMax)),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: unacknowledgedMax, MaxConnectionAge: age}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.ChainUnaryInterceptor(s.arriveUnary, s.forwardUnary, s.admitUnary, s.actUnary),
		grpc.ChainStreamInterceptor(s.sizeStream, s.admitStream), measuringCodec(),
	)...)
	pb.RegisterOrderEntryServer(g, &orderEntry{Server: s})
	pb.RegisterBatchEntryServer(g, &orderEntry{Server: s})
	pb.RegisterCountdownsServer(g, &countdowns{Server: s})
	pb.RegisterMarketDataServer(g, &marketData{Server: s})
	pb.RegisterAccountsServer(g, &accounts{Server: s})
	pb.RegisterParticipantsServer(g, &restrictions{Server: s})
	pb.RegisterOperationsServer(g, &operations{Server: s})
	pb.RegisterControlServer(g, &control{Server: s})
	if s.options.Pair != nil {
		recorderpb.RegisterPairServer(g, s.options.Pair)
	}
	if takeover, is := s.options.Pair.(recorderpb.TakeoverServer); is {
		recorderpb.RegisterTakeoverServer(g, takeover)
	}
	if relay, is := s.options.Pair.(storagepb.RelayServer); is {
		storagepb.RegisterRelayServer(g, relay)
	}
	if s.options.Sites != nil {
		recorderpb.RegisterSitesServer(g, s.options.Sites)
	}
	grpc_health_v1.RegisterHealthServer(g, leasedHealth{s.health, &s.x})
	reflection.Register(g)
	return g
}

// protection returns the server options that decide who may connect and call. Its
// interceptors must come first.
func (s *Server) protection() []grpc.ServerOption {
	if s.options.TLS == nil {
		return nil
	}
	gate := identity.Gate{Access: access.Methods, Refused: s.metrics.Forbid}
	return []grpc.ServerOption{
		grpc.Creds(s.options.TLS.Server()), grpc.ChainUnaryInterceptor(gate.Unary), grpc.ChainStreamInterceptor(gate.Stream),
	}
}

// setHealth sets the health status of all services.
func (s *Server) setHealth(status grpc_health_v1.HealthCheckResponse_ServingStatus) {
	for _, name := range services {
		s.health.SetServingStatus(name, status)
	}
}

// admit rejects calls to the exchange's own services that the current backend cannot answer.
func (s *Server) admit(method string) error {
	service := serviceOf(method)
	if !slices.Contains(services, service) && method != recorderpb.Sites_Switch_FullMethodName {
		return nil
	}
	switch t := s.x.Load(); {
	case (t == nil || !queries[method]) && s.refusal() != "":
		return s.unavailable()
	case t == nil:
		return statusOf(risk.Unavailable, "")
	case !t.active && queries[method] && service != pb.Control_ServiceDesc.ServiceName && t.stale(): // Control describes this process
		return newStatus(codes.Unavailable, risk.Unavailable.String(),
			fmt.Sprintf("this replica has not been up to date for %v, because it lags or storage does not answer: ask the active exchange", ageMax))
	case t.active || queries[method] || takesOrders(method) && s.options.Partner != nil:
		return nil
	}
	return statusOf(risk.Unavailable, "this exchange stands by")
}

func serviceOf(method string) string {
	service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	return service
}

// takesOrders reports whether a method belongs to the order entry, which forwards requests by itself.
func takesOrders(method string) bool {
	return strings.HasPrefix(method, "/"+pb.OrderEntry_ServiceDesc.ServiceName+"/") || method == pb.BatchEntry_Batches_FullMethodName
}

// unavailable is the status of a call that only an active exchange answers.
func (s *Server) unavailable() error {
	if why := s.refusal(); why != "" {
		return newStatus(codes.Unavailable, risk.Unavailable.String(), why)
	}
	return statusOf(risk.Unavailable, "")
}

func (s *Server) refusal() string {
	if s.options.Refusal == nil {
		return ""
	}
	return s.options.Refusal()
}

// arriveUnary is an interceptor that refuses a request which is too large, or would change something for a caller that has gone.
func (s *Server) arriveUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := s.checkSize(request); err != nil {
		return nil, err
	}
	if !queries[info.FullMethod] {
		if err := hangup.Check(ctx); err != nil {
			return nil, err
		}
	}
	return next(ctx, request)
}

func (s *Server) admitUnary(ctx context.Context, r any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	before := s.x.Load()
	if err := s.admit(info.FullMethod); err != nil {
		return nil, err
	}
	if queries[info.FullMethod] && before != nil {
		if err := s.checkQueryRate(callerOf(ctx)); err != nil {
			return nil, err
		}
	}
	out, err := next(ctx, r)
	if status.Code(err) == codes.NotFound && s.x.Load() != before { // the backend changed during the lookup
		return next(ctx, r)
	}
	return out, err
}

func (s *Server) admitStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	err := s.admit(info.FullMethod)
	switch {
	case err == nil:
		return next(srv, stream)
	case info.IsServerStream && !info.IsClientStream && s.x.Load() != nil && s.mayForward(stream.Context()):
		return s.forwardStream(stream, info.FullMethod)
	}
	return err
}

// Serve accepts connections on l until Stop is called.
func (s *Server) Serve(l net.Listener) error { return s.serve(s.grpc, l) }

// ServeReaders is Serve for read-only clients. It asks them to reconnect after
// Options.ReaderAge, so that they follow the standby when roles change. Reconnecting fails no
// call.
func (s *Server) ServeReaders(l net.Listener) error { return s.serve(s.readers, l) }

// unacknowledgedMax is how long a client's machine may leave data or a ping unacknowledged.
const unacknowledgedMax = 10 * time.Second

// userTimeout sets TCP_USER_TIMEOUT on each connection. gRPC does that only for a bare *net.TCPConn, and the limit wraps it.
type userTimeout struct{ net.Listener }

// Accept implements net.Listener. If the option can not be set, the keepalive ping finds a dead client later.
func (l userTimeout) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, is := conn.(*net.TCPConn); is {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(unacknowledgedMax.Milliseconds()))
			})
		}
	}
	return conn, err
}

func (s *Server) serve(g *grpc.Server, l net.Listener) error {
	if err := g.Serve(s.limit.Listen(hangup.Listen(userTimeout{l}))); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("exchange server: %w", err)
	}
	return nil
}

// Drain reports through the health service that the exchange is about to stop. The
// server still answers calls.
func (s *Server) Drain() { s.health.Shutdown() }

// Stop ends subscriptions and sessions, waits up to grace for the other calls, and then
// aborts them.
func (s *Server) Stop(grace time.Duration) {
	s.stop.Do(func() {
		s.health.Shutdown()
		close(s.stopping)
		var ending sync.WaitGroup
		for _, g := range []*grpc.Server{s.grpc, s.readers} {
			ending.Go(func() {
				timer := time.AfterFunc(grace, g.Stop)
				defer timer.Stop()
				g.GracefulStop()
			})
		}
		ending.Wait()
	})
}

// streaming returns a context that ends with ctx, when the backend is replaced, or when the server stops.
func (s *Server) streaming(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	over := s.x.Load().over
	go func() {
		select {
		case <-over:
			cancel()
		case <-s.stopping:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// Metrics returns the handler of the server's metrics.
func (s *Server) Metrics() http.Handler {
	return promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{Registry: s.registry})
}

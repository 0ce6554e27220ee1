package storagenode

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/codec"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/internal/nearby"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// ReadyService is the name under which the health service reports whether the replica is
// ready; see replica.Replica.Ready. The name "" stands for the process.
const ReadyService = "countinghouse.ready"

const (
	windowBytes        = 8 << 20
	bufferBytes        = 128 << 10 // per connection and direction
	keepaliveInterval  = 10 * time.Second
	keepaliveTimeout   = 5 * time.Second
	keepaliveMinimum   = 5 * time.Second
	readyCheckInterval = 250 * time.Millisecond
	stopGrace          = 2 * time.Second
	// callWorkers goroutines are kept for calls. Growing the stack of a new one costs a short call a tenth of its time.
	callWorkers = 32
)

// Options configure a Server. Zero fields take their defaults.
type Options struct {
	// AppendWindow is the maximum number of unanswered batches in an Append stream;
	// default 64.
	AppendWindow int
	// QueriesMax is the maximum number of concurrent Get, Scan, Trim and Verify calls;
	// default 256. Lookups and tails are counted apart; see tailsPerQuery.
	QueriesMax int
	// AppendStreamsMax is the maximum number of open Append streams; default 256. At the
	// limit, a new stream replaces one that has received nothing for ReaderTimeout.
	AppendStreamsMax int
	// ConnectionsMax is the maximum number of connections, including those of the shard's
	// other members; default 4096. An eighth is kept for members, exchanges and the operator.
	ConnectionsMax int
	// StreamsMax is the maximum number of concurrent calls on a connection; default 1024.
	// Further calls wait in the client.
	StreamsMax uint32
	// ReaderTimeout is how long a client may stop reading before the server ends its stream; default 1 min.
	ReaderTimeout time.Duration
	// ChunkBytes is the unpacked size in bytes of a Records message; default 1 MiB.
	ChunkBytes int
	// Version is the build that Status reports.
	Version string
	// IsEmbedded says that the writer runs in this process. It then appends without a connection.
	IsEmbedded bool
	// TLS holds the node's certificate and the authorities that it trusts. Clients must
	// then show a certificate of the cluster, and Access says what they may call. If TLS
	// is nil, connections are not encrypted and anyone may call anything. The caller must
	// call TLS.Run.
	TLS *identity.Source
}

func (o Options) withDefaults() Options {
	if o.AppendWindow <= 0 {
		o.AppendWindow = 64
	}
	if o.QueriesMax <= 0 {
		o.QueriesMax = 256
	}
	if o.AppendStreamsMax <= 0 {
		o.AppendStreamsMax = 256
	}
	if o.ConnectionsMax <= 0 {
		o.ConnectionsMax = connlimit.Default
	}
	if o.StreamsMax == 0 {
		o.StreamsMax = 1024
	}
	if o.ReaderTimeout <= 0 {
		o.ReaderTimeout = time.Minute
	}
	if o.ChunkBytes <= 0 {
		o.ChunkBytes = 1 << 20
	}
	o.ChunkBytes = max(o.ChunkBytes/record.Size, 1) * record.Size
	return o
}

// Server serves one replica.
type Server struct {
	opts    Options
	replica *replica.Replica
	grpc    *grpc.Server
	health  *health.Server
	metrics *metrics
	queries chan struct{} // one element for each running query
	tails   chan struct{} // for each tail,
	finds   chan struct{} // and for each lookup
	appends appendStreams
	limit   *connlimit.Limit
	stop    context.CancelFunc
	stopped context.Context // done after Stop

	delivered atomic.Pointer[delivered]
	mover     *mover
	ingest    *ingest
	finder    *finder
	exporters exporterNotes
	assigning sync.Mutex // held while the list of instruments is replaced, since a claim reads it first
}

// New returns a server for r. Call Serve to accept connections.
func New(r *replica.Replica, o Options) *Server {
	o = o.withDefaults()
	s := &Server{
		opts: o, replica: r, health: health.NewServer(), metrics: newMetrics(),
		queries: make(chan struct{}, o.QueriesMax), tails: make(chan struct{}, tailsPerQuery*o.QueriesMax), finds: make(chan struct{}, o.QueriesMax),
		appends: appendStreams{began: time.Now(), max: o.AppendStreamsMax, idle: o.ReaderTimeout, open: make(map[*appendStream]bool)},
	}
	s.limit = connlimit.New(o.ConnectionsMax, "node")
	s.stopped, s.stop = context.WithCancel(context.Background())
	s.grpc = grpc.NewServer(s.serverOptions()...)
	r.Transport().Register(s.grpc)
	in := &ingest{server: s, opening: make(chan struct{}, openStreamsMax)}
	s.ingest = in
	storagepb.RegisterIngestServer(s.grpc, in)
	storagepb.RegisterJournalServer(s.grpc, &journal{server: s, ingest: in})
	storagepb.RegisterClaimsServer(s.grpc, &claims{server: s, ingest: in})
	storagepb.RegisterPresenceServer(s.grpc, &presence{replica: r})
	storagepb.RegisterRelayServer(s.grpc, &relay{server: s, open: make(chan struct{}, tunnelsMax)})
	storagepb.RegisterIdentitiesServer(s.grpc, &identities{server: s})
	storagepb.RegisterQueryServer(s.grpc, &query{server: s})
	s.finder = newFinder(s)
	storagepb.RegisterFinderServer(s.grpc, s.finder)
	storagepb.RegisterRepairServer(s.grpc, &repair{server: s, running: make(chan struct{}, salvagesMax)})
	storagepb.RegisterStubsServer(s.grpc, &stubs{server: s})
	s.mover = &mover{server: s, wanted: make(chan struct{}, 1)}
	storagepb.RegisterMovesServer(s.grpc, &moves{server: s})
	storagepb.RegisterAdminServer(s.grpc, &admin{server: s})
	grpc_health_v1.RegisterHealthServer(s.grpc, readiness{s.health, s})
	s.health.SetServingStatus(ReadyService, grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	return s
}

func (s *Server) guard() identityGuard {
	return identityGuard{
		cluster: s.replica.Cluster(), shard: s.replica.Shard(), id: s.replica.ID(), namespace: hosts.NamespaceOf(string(s.replica.Transport().LocalAddr())),
		timeline: s.replica.Timeline, history: s.checkHistory,
	}
}

func (s *Server) serverOptions() []grpc.ServerOption {
	guard := s.guard()
	unary := []grpc.UnaryServerInterceptor{guard.unary}
	stream := []grpc.StreamServerInterceptor{guard.stream, slowReaders{s.opts.ReaderTimeout, s.metrics}.stream}
	options := []grpc.ServerOption{
		s.limit.ServerOption(),
		grpc.ForceServerCodecV2(codec.New()),
		grpc.WriteBufferSize(bufferBytes),
		grpc.ReadBufferSize(bufferBytes),
		grpc.InitialWindowSize(windowBytes),
		grpc.InitialConnWindowSize(windowBytes),
		grpc.MaxRecvMsgSize(transport.MessageBytesMax),
		grpc.MaxSendMsgSize(answerBytesMax),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveInterval, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: keepaliveMinimum, PermitWithoutStream: true}),
		grpc.MaxConcurrentStreams(s.opts.StreamsMax),
		grpc.NumStreamWorkers(callWorkers),
	}
	if s.opts.TLS != nil {
		gate := identity.Gate{Access: Access, Shard: s.replica.Shard(), Refused: s.metrics.forbid}
		unary = append([]grpc.UnaryServerInterceptor{acrossShards(gate)}, unary...)
		stream = append([]grpc.StreamServerInterceptor{gate.Stream}, stream...)
		options = append(options, grpc.Creds(s.opts.TLS.Server()))
	}
	return append(options, grpc.ChainUnaryInterceptor(unary...), grpc.ChainStreamInterceptor(stream...))
}

// Serve serves the listener until Stop is called or the listener fails.
func (s *Server) Serve(l net.Listener) error {
	s.mover.started.Do(func() { go s.mover.run(s.stopped) })
	if s.opts.TLS == nil {
		withdraw := nearby.Offer(l.Addr().String(), s.nearby())
		defer withdraw()
	}
	err := s.grpc.Serve(s.limit.Listen(l))
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

func (s *Server) nearby() nearby.Node {
	node := nearby.Node{Find: s.finder.guarded()}
	if s.opts.IsEmbedded {
		node.Append = s.ingest.appendDirectly
	}
	return node
}

// Stop stops the server. It ends append streams, tails and Raft's streams at once. Other
// calls get stopGrace to finish.
func (s *Server) Stop() {
	s.stop()
	s.health.Shutdown()
	s.replica.Transport().StopServing()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.grpc.GracefulStop()
	}()
	select {
	case <-done:
	case <-time.After(stopGrace):
		s.grpc.Stop()
		<-done
	}
}

// Describe implements prometheus.Collector.
func (s *Server) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range s.metrics.all() {
		c.Describe(ch)
	}
	s.limit.Describe(ch)
	s.replica.Describe(ch)
}

// Collect implements prometheus.Collector.
func (s *Server) Collect(ch chan<- prometheus.Metric) {
	for _, c := range s.metrics.all() {
		c.Collect(ch)
	}
	s.limit.Collect(ch)
	s.replica.Collect(ch)
}

// asStatus turns an error of the replica or the store into one that gRPC can send.
func asStatus(err error) error {
	switch {
	case err == nil:
		return nil
	case rpcerr.FromError(err) != nil:
		return rpcerr.FromError(err).GRPCStatus().Err()
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	case errors.Is(err, record.ErrCorrupt):
		return rpcerr.New(storagepb.Code_CODE_CORRUPT, "%v", err).GRPCStatus().Err()
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Internal, err.Error())
}

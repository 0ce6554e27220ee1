package web

import (
	"bytes"
	"compress/gzip"
	"context"
	_ "embed" // the description of the API
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/vanguard"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/inquiry"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/gateways/fapi"
	"github.com/countinghouse/countinghouse/gateways/fix"
	"github.com/countinghouse/countinghouse/gateways/internal/rest"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/gateways/web/watch"
	"github.com/countinghouse/countinghouse/internal/calls/hangup"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/internal/page"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

//go:embed openapi.yaml
var openapi []byte

// messageBytesMax bounds one message of a session, and any other once it is decompressed.
const messageBytesMax = 4 << 20

// pageBytesMax has room for 10,000 instruments or orders as JSON.
const pageBytesMax = 12 << 20

// Options configure a Server.
type Options struct {
	// Exchange is the connection to the exchange, which answers all calls.
	Exchange grpc.ClientConnInterface
	// Access says what callers may do.
	Access Access
	// Watch provides the page's data; nil for no page.
	Watch *watch.Hub
	// Storage and Tapes read the shards, for the feed and for futures clients that ask for trades, bars and old orders; nil for none.
	Storage *client.Client
	Tapes   *tape.Set
	// Lake finds the trimmed records for lookups; nil for none.
	Lake *feed.LakeServer
	// Limits bound what clients can do.
	Limits Limits
	// Collectors are metrics of other servers in the process, which are served with the server's own.
	Collectors []prometheus.Collector
	Log        *slog.Logger
}

// Server is a gateway. Call Serve and Stop only once.
type Server struct {
	options     Options
	clients     clients
	connections *connections
	metrics     metrics
	http        *http.Server
	grpc        *grpc.Server
	futures     *fapi.Server
	feed        *feed.Server
	described   protoreflect.ServiceDescriptors // the exchange's services, with their routes
	lasting     map[string]bool                 // patterns of long-lived requests with unbounded bodies, including streaming gRPC methods
	signed      map[string]bool                 // patterns whose handlers check keys themselves

	stopping context.Context // ends the streams that would not end by themselves
	stop     context.CancelFunc
}

// services are the exchange's services that a gateway offers. Pair is left out: only exchanges call it.
var services = []string{
	pb.OrderEntry_ServiceDesc.ServiceName, pb.MarketData_ServiceDesc.ServiceName, pb.Countdowns_ServiceDesc.ServiceName, pb.Operations_ServiceDesc.ServiceName,
	pb.Accounts_ServiceDesc.ServiceName, pb.Participants_ServiceDesc.ServiceName, pb.Control_ServiceDesc.ServiceName,
}

// standard are gRPC's health and reflection services.
var standard = []*grpc.ServiceDesc{
	&grpc_health_v1.Health_ServiceDesc, &grpc_reflection_v1.ServerReflection_ServiceDesc, &grpc_reflection_v1alpha.ServerReflection_ServiceDesc,
}

// New returns a server.
func New(o Options) (*Server, error) {
	if err := o.Limits.complete(); err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		o.Limits.fitFiles(files.Cur)
	}
	described, err := rest.Services(pb.File_exchange_exchangepb_exchange_proto)
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	s := &Server{options: o, described: described, lasting: map[string]bool{}, signed: map[string]bool{}}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.clients = clients{limits: &s.options.Limits, known: map[string]*clientState{}}
	s.futures = fapi.New(fapi.Options{
		Exchange: o.Exchange, Storage: o.Storage, Tapes: o.Tapes, Access: futures{&s.options.Access}, CallMax: s.options.Limits.CallMax, ReadMax: s.options.Limits.ReadMax, Log: o.Log,
	})
	s.metrics = newMetrics(s)
	s.connections = &connections{limits: &s.options.Limits, from: map[string]int{}, refused: s.metrics.refused.WithLabelValues("connection").Inc}
	s.grpc = grpc.NewServer(
		grpc.ForceServerCodecV2(frames{}), grpc.MaxRecvMsgSize(messageBytesMax), grpc.StreamInterceptor(s.gate),
		grpc.UnknownServiceHandler(s.forward),
	)
	s.feed = feed.NewServer(feed.Source{Storage: o.Storage, Lake: o.Lake, Exchange: inquiry.Over(o.Exchange)}, s.viewer)
	s.feed.Register(s.grpc)
	s.metrics.registry.MustRegister(s.feed.Metrics())
	paths, err := s.paths()
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(o.Access.TLS == nil)
	s.http = &http.Server{
		Handler: s.guard(paths), Protocols: protocols, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: (int(kinds) + cancelsFactor) * s.options.Limits.ClientCallsMax, SendPingTimeout: 15 * time.Second, PingTimeout: 10 * time.Second, WriteByteTimeout: 30 * time.Second},
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, &connection{})
		},
		ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug), // debug level: clients cause these errors
	}
	return s, nil
}

// paths returns the server's routes.
func (s *Server) paths() (*http.ServeMux, error) {
	api, err := s.api()
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("/v1/", unknown(mux))
	for _, name := range services {
		mux.Handle("/"+name+"/", named(api))
		routes, err := routesOf(s.serviceOf(name))
		if err != nil {
			return nil, err
		}
		for _, r := range routes {
			if r.streams {
				s.lasts(mux, r.pattern, &subscription{r, s})
			} else {
				mux.Handle(r.pattern, r.checked(api))
			}
		}
		for m := range streamsOf(s.serviceOf(name)) {
			s.lasts(mux, "/"+name+"/"+m, api)
		}
	}
	s.lasts(mux, feed.Pattern, s.feed)
	s.lasts(mux, feedpb.Feed_Follow_FullMethodName, api)
	for pattern, lookup := range s.feed.LookupRoutes() {
		mux.Handle(pattern, lookup)
	}
	s.lasting[feed.PresentPattern] = true
	s.lasts(mux, feedpb.Lookups_Present_FullMethodName, api)
	mux.Handle("/"+feedpb.Lookups_ServiceDesc.ServiceName+"/", named(api))
	for _, service := range standard {
		path := "/" + service.ServiceName + "/"
		mux.Handle(path, s.grpc)
		for _, stream := range service.Streams {
			s.lasts(mux, path+stream.StreamName, s.grpc)
		}
	}
	for path, file := range map[string]struct {
		kind    string
		content []byte
	}{"/openapi.yaml": {"application/yaml", openapi}, "/FIX44.xml": {"application/xml", fix.Dictionary}} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", file.kind)
			_, _ = w.Write(file.content)
		})
	}
	s.futures.Calls(func(pattern string, h http.Handler) {
		s.signed[pattern] = true
		mux.Handle(pattern, h)
	})
	s.futures.Streams(func(pattern string, h http.Handler) {
		s.signed[pattern] = true
		s.lasts(mux, pattern, h)
	})
	if s.options.Watch != nil {
		mux.Handle("/", page.Handler())
		s.lasts(mux, watchPattern, s.watchers(s.news))
		mux.Handle("GET /watch/orders/{instrument}/{order}", s.lookUp(s.life))
		mux.Handle("GET /watch/orders/{instrument}", s.lookUp(s.byClientID))
	}
	return mux, nil
}

// watchPattern is the path of the page's live updates.
const watchPattern = "GET /watch"

// cancelKinds has the requests that take orders off the book: by their pattern, or by their path in gRPC.
var cancelKinds = map[string]kind{
	pb.OrderEntry_Cancel_FullMethodName: cancels,
	"DELETE /v1/orders/{order_id}":      cancels,
	"DELETE /fapi/v1/order":             cancels,
	"DELETE /fapi/v1/batchOrders":       cancels,
	"DELETE /fapi/v1/algoOrder":         cancels,

	pb.OrderEntry_CancelAll_FullMethodName: cancelAlls,
	"DELETE /v1/accounts/{account}/orders": cancelAlls,
	"DELETE /fapi/v1/allOpenOrders":        cancelAlls,
	"DELETE /fapi/v1/algoOpenOrders":       cancelAlls,
}

// kindOf returns the limit class of a request.
func (s *Server) kindOf(pattern, path string) kind {
	switch {
	case cancelKinds[pattern] != calls:
		return cancelKinds[pattern]
	case cancelKinds[path] != calls:
		return cancelKinds[path]
	case pattern == watchPattern:
		return pages
	case s.lasting[pattern] && s.signed[pattern]:
		return sockets
	case s.lasting[pattern]:
		return streams
	}
	return calls
}

// lasts adds a route for long-lived requests.
func (s *Server) lasts(mux *http.ServeMux, pattern string, handler http.Handler) {
	s.lasting[pattern] = true
	mux.Handle(pattern, handler)
}

// streamsOf returns the names of a service's methods that take or answer with streams.
func streamsOf(service protoreflect.ServiceDescriptor) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range service.Methods().Len() {
			m := service.Methods().Get(i)
			if (m.IsStreamingClient() || m.IsStreamingServer()) && !yield(string(m.Name())) {
				return
			}
		}
	}
}

func (s *Server) serviceOf(name string) protoreflect.ServiceDescriptor {
	return s.described.ByName(protoreflect.FullName(name).Name())
}

// api returns the handler of the exchange's own methods, in all protocols.
func (s *Server) api() (http.Handler, error) {
	offered := make([]*vanguard.Service, len(services))
	for i, name := range services {
		most := uint32(pb.AnswerBytesMax)                                                                   // readBody and inflater bound the requests
		if name == pb.OrderEntry_ServiceDesc.ServiceName || name == pb.MarketData_ServiceDesc.ServiceName { // their streams bypass readBody
			most = pageBytesMax
		}
		offered[i] = vanguard.NewServiceWithSchema(s.serviceOf(name), s.grpc, vanguard.WithTypeResolver(protoregistry.GlobalTypes), vanguard.WithMaxMessageBufferBytes(most))
	}
	offered = append(offered, vanguard.NewService(feedpb.Feed_ServiceDesc.ServiceName, s.grpc, vanguard.WithMaxMessageBufferBytes(messageBytesMax)))
	offered = append(offered, vanguard.NewService(feedpb.Lookups_ServiceDesc.ServiceName, s.grpc, vanguard.WithMaxMessageBufferBytes(pb.AnswerBytesMax)))
	return vanguard.NewTranscoder(offered,
		vanguard.WithDefaultServiceOptions(
			vanguard.WithTargetProtocols(vanguard.ProtocolGRPC), vanguard.WithTargetCodecs(vanguard.CodecProto),
			vanguard.WithNoTargetCompression(),
		),
		vanguard.WithCodec(func(types vanguard.TypeResolver) vanguard.Codec {
			c := vanguard.NewJSONCodec(types)
			c.MarshalOptions.EmitUnpopulated, c.MarshalOptions.EmitDefaultValues = false, true
			return &strictJSON{c}
		}),
		vanguard.WithCompression(vanguard.CompressionGzip,
			func() connect.Compressor { return gzip.NewWriter(io.Discard) },
			func() connect.Decompressor { return &inflater{} },
		),
		vanguard.WithUnknownHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			httpapi.Refuse(w, status.Errorf(codes.NotFound, "there is no %s %s: /openapi.yaml lists what there is", r.Method, r.URL.Path))
		})),
	)
}

// named marks a JSON request to a method's path as Connect. The protocol lets clients omit that header:
// https://connectrpc.com/docs/protocol.
func named(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") && r.Header.Get("Connect-Protocol-Version") == "" {
			r.Header.Set("Connect-Protocol-Version", "1")
		}
		next.ServeHTTP(w, r)
	})
}

// unknown answers requests under /v1/ that match no route, with 404 or 405.
func unknown(known *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, verb := range []string{http.MethodGet, http.MethodPost, http.MethodPatch, http.MethodDelete} {
			other := *r
			other.Method = verb
			if _, pattern := known.Handler(&other); pattern != r.Pattern {
				w.Header().Add("Allow", verb)
			}
		}
		if allowed := w.Header().Values("Allow"); allowed != nil {
			httpapi.RefuseAs(w, http.StatusMethodNotAllowed, status.Errorf(codes.Unimplemented, "%s takes %s, not %s: /openapi.yaml lists what there is", r.URL.Path, strings.Join(allowed, ", "), r.Method))
			return
		}
		httpapi.Refuse(w, status.Errorf(codes.NotFound, "there is no %s %s: /openapi.yaml lists what there is", r.Method, r.URL.Path))
	})
}

// guard enforces origin, authentication, rate and body limits.
func (s *Server) guard(next *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if why := foreign(r, s.options.Access.TLS != nil); why != "" {
			s.refuse(w, "origin", http.StatusForbidden, status.Error(codes.PermissionDenied, why))
			return
		}
		if steps := strings.Split(r.URL.EscapedPath(), "/"); slices.Contains(steps, "..") || slices.Contains(steps, ".") { // a redirect would lead to another instrument
			httpapi.Refuse(w, status.Error(codes.InvalidArgument, "the path has a step of dots: in a name, write %2E for a dot and %2F for a slash"))
			return
		}
		_, pattern := next.Handler(r)
		known, err := s.options.Access.identify(r)
		switch {
		case err == nil:
			r = known
		case !s.signed[pattern]:
			w.Header().Set("WWW-Authenticate", `Basic realm="Countinghouse: your key is the password"`)
			s.refuse(w, "certificate", http.StatusUnauthorized, status.Error(codes.Unauthenticated, err.Error()))
			return
		}
		as := s.kindOf(pattern, r.URL.Path)
		leave, why := s.clients.enter(s.options.Access.clientName(r), as)
		if why != "" {
			s.refuse(w, "flood", http.StatusTooManyRequests, status.Error(codes.ResourceExhausted, why))
			return
		}
		defer leave()
		if s.lasting[pattern] {
			if err == nil {
				var done func()
				r, done = s.options.Access.whileValid(r)
				defer done()
			}
		} else {
			defer prometheus.NewTimer(s.metrics.seconds).ObserveDuration()
			s.setDeadlines(w)
			most := s.bodyBytesMax(r, as)
			if err := readBody(w, r, most); err != nil {
				s.refuse(w, "body", bodyCode(err), status.Errorf(codes.InvalidArgument, "the body: %v: send at most %d bytes within %v", err, most, s.options.Limits.CallMax))
				return
			}
			if err := hangup.Check(r.Context()); err != nil {
				httpapi.Refuse(w, err)
				return
			}
		}
		s.metrics.requests.Inc()
		next.ServeHTTP(w, r)
	})
}

func (s *Server) refuse(w http.ResponseWriter, why string, code int, err error) {
	s.metrics.refused.WithLabelValues(why).Inc()
	httpapi.RefuseAs(w, code, err)
}

// setDeadlines bounds the time to read a request's body and to write its response. The deadlines end with the request.
func (s *Server) setDeadlines(w http.ResponseWriter) {
	control, until := http.NewResponseController(w), time.Now().Add(s.options.Limits.CallMax)
	// Errors mean that the connection is gone, which the handler finds out.
	_ = control.SetReadDeadline(until)
	_ = control.SetWriteDeadline(until.Add(s.options.Limits.ReadMax))
}

// bodyBytesMax returns how large a request may be. A settlement has a price for every instrument.
func (s *Server) bodyBytesMax(r *http.Request, as kind) int64 {
	if as == cancels {
		return min(s.options.Limits.BodyBytesMax, cancelBodyBytesMax)
	}
	if r.URL.Path == "/v1/settlements" || r.URL.Path == pb.Control_Settle_FullMethodName ||
		r.URL.Path == "/v1/settlement-previews" || r.URL.Path == pb.Operations_PreviewSettlement_FullMethodName {
		return max(s.options.Limits.BodyBytesMax, pb.SettleBytesMax)
	}
	return s.options.Limits.BodyBytesMax
}

// readBody reads the body of a request into memory, so that a bad one is refused here.
func readBody(w http.ResponseWriter, r *http.Request, most int64) error {
	if r.ContentLength > most {
		return &http.MaxBytesError{Limit: most}
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, most))
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return err
}

func bodyCode(err error) int {
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return http.StatusRequestEntityTooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		return http.StatusRequestTimeout
	}
	return http.StatusBadRequest
}

// Serve answers on l until Stop is called. Without certificates l must be a loopback address.
func (s *Server) Serve(l net.Listener) error {
	tcp, is := l.Addr().(*net.TCPAddr)
	if s.options.Access.TLS == nil && (!is || !tcp.IP.IsLoopback()) {
		return fmt.Errorf("gateway: %s can be reached from other machines: give certificates, or listen on 127.0.0.1", l.Addr())
	}
	l = s.Bound(hangup.Listen(l))
	var err error
	if s.options.Access.TLS == nil {
		err = s.http.Serve(l)
	} else {
		s.http.TLSConfig = s.options.Access.serverConfig()
		err = s.http.ServeTLS(l, "", "")
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("gateway: %w", err)
}

// Stop ends all streams, and waits up to grace for other calls.
func (s *Server) Stop(grace time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	s.stop()
	s.feed.Stop()
	s.futures.Stop()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close()
	}
	s.grpc.Stop()
}

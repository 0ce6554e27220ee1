package connect

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
)

const (
	// quietMax is how long a connection may bring nothing before it gets a probe.
	quietMax = 250 * time.Millisecond
	// probeWait is how long the probe may stay unanswered before the first survey.
	probeWait = 100 * time.Millisecond
	// surveyTime is how long the exchanges have to accept a new connection and say whether they are active.
	surveyTime = 300 * time.Millisecond
	// lastChance lets an exchange that woke up during a survey answer the probe too.
	lastChance = 50 * time.Millisecond
	// activeService is server.ActiveService. Clients do not link the server.
	activeService = "active"
)

// watchdog moves a client away from an exchange that hangs or is cut off. gRPC's keepalive needs at least 10 s for that.
//
// Silence alone is no reason to leave: the calls under way would end with an unknown outcome, and nobody else could
// answer them. So the watchdog closes a silent connection once a new connection reaches an active exchange. That
// follows the pair's takeover time without knowing it.
type watchdog struct {
	addresses []string
	names     *hosts.Book
	transport credentials.TransportCredentials
	began     time.Time
	heard     atomic.Int64 // when a link last brought bytes, in nanoseconds since began

	mu    sync.Mutex
	links map[*link]bool // open ones: more than one only while gRPC changes connections; guarded by mu
}

// link is a network connection of the client.
type link struct {
	net.Conn
	w       *watchdog
	address string
}

// addressKey is the attribute of a resolver.Address that tells a handshake its address.
type addressKey struct{}

// watchedTransport turns each connection into a link. A dialer could do that too, but gRPC sets TCP_USER_TIMEOUT only
// if the dialer returns a *net.TCPConn.
type watchedTransport struct {
	credentials.TransportCredentials
	w *watchdog
}

// ClientHandshake implements credentials.TransportCredentials.
func (t watchedTransport) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	address, _ := credentials.ClientHandshakeInfoFromContext(ctx).Attributes.Value(addressKey{}).(string)
	l := &link{Conn: raw, w: t.w, address: address}
	t.w.mu.Lock()
	t.w.links[l] = true
	t.w.mu.Unlock()
	conn, info, err := t.TransportCredentials.ClientHandshake(ctx, authority, l)
	if err != nil {
		_ = l.Close() // the handshake may have closed it already
	}
	return conn, info, err
}

// Clone implements credentials.TransportCredentials.
func (t watchedTransport) Clone() credentials.TransportCredentials {
	return watchedTransport{t.TransportCredentials.Clone(), t.w}
}

// Read implements net.Conn.
func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if n > 0 {
		l.w.heard.Store(int64(time.Since(l.w.began)))
	}
	return n, err
}

// Close implements net.Conn.
func (l *link) Close() error {
	l.w.mu.Lock()
	delete(l.w.links, l)
	l.w.mu.Unlock()
	return l.Conn.Close()
}

// run watches conn until it is closed or ctx ends.
func (w *watchdog) run(ctx context.Context, conn *grpc.ClientConn) {
	for state := conn.GetState(); state != connectivity.Shutdown && ctx.Err() == nil; state = conn.GetState() {
		heard := w.heard.Load()
		switch quiet := time.Since(w.began) - time.Duration(heard); {
		case state != connectivity.Ready:
			conn.WaitForStateChange(ctx, state)
		case quiet < quietMax:
			sleep.For(ctx, quietMax-quiet)
		default:
			w.examine(ctx, conn, heard)
		}
	}
}

// examine probes a connection that has been quiet since heard. It returns when the connection has brought bytes or
// has ended.
func (w *watchdog) examine(ctx context.Context, conn *grpc.ClientConn, heard int64) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var sent atomic.Bool
	go probe(ctx, conn, &sent)
	silentAfter := func(d time.Duration) bool {
		return sleep.For(ctx, d) && w.heard.Load() == heard && conn.GetState() == connectivity.Ready
	}
	for silent := silentAfter(probeWait); silent; {
		asked := sent.Load()
		answering, active := w.survey(ctx)
		if silent = silentAfter(lastChance); silent && active {
			// If the probe waits for a free stream, the silence proves nothing about an exchange that answers others.
			w.cut(func(address string) bool { return asked || !answering[address] })
		}
	}
}

// probe gives the exchange a reason to send something.
func probe(ctx context.Context, conn *grpc.ClientConn, sent *atomic.Bool) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{}, grpc_health_v1.Health_Check_FullMethodName)
	if err == nil && stream.SendMsg(&grpc_health_v1.HealthCheckRequest{}) == nil {
		sent.Store(true)
		_ = stream.RecvMsg(new(grpc_health_v1.HealthCheckResponse)) // link.Read notes any answer
	}
}

// survey returns the addresses that answer on a new connection, and whether one of them is active. It takes surveyTime.
func (w *watchdog) survey(ctx context.Context) (answering map[string]bool, active bool) {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	answering = make(map[string]bool)
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, address := range w.addresses {
		all.Go(func() {
			answers, isActive := w.ask(ctx, address)
			mu.Lock()
			defer mu.Unlock()
			answering[address], active = answers, active || isActive
		})
	}
	all.Wait()
	<-ctx.Done()
	return answering, active
}

// ask follows the state of the exchange at address until it is active or ctx ends.
func (w *watchdog) ask(ctx context.Context, address string) (answers, active bool) {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(w.transport), grpc.WithContextDialer(w.names.Dial))
	if err != nil {
		return false, false
	}
	defer conn.Close()
	states, err := grpc_health_v1.NewHealthClient(conn).Watch(ctx, &grpc_health_v1.HealthCheckRequest{Service: activeService})
	for err == nil && !active {
		var state *grpc_health_v1.HealthCheckResponse
		if state, err = states.Recv(); err == nil {
			answers, active = true, state.Status == grpc_health_v1.HealthCheckResponse_SERVING
		}
	}
	return answers, active
}

// cut closes the links to hung addresses. gRPC then fails their calls and connects to the first address that answers.
func (w *watchdog) cut(hung func(address string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l := range w.links {
		if hung(l.address) {
			delete(w.links, l)
			_ = l.Conn.Close() // gRPC may have closed it already
		}
	}
}

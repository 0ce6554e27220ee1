package connect

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// quietMax is how long a connection may bring nothing before the first survey. A probe is overdue by then.
	quietMax = probeEvery + 100*time.Millisecond
	// surveyTime is how long the exchanges have to accept a new connection and say whether they are active.
	surveyTime = 300 * time.Millisecond
	// lastChance lets an exchange that woke up during a survey answer the probe too.
	lastChance = 50 * time.Millisecond
	// activeService is server.ActiveService. Clients do not link the server.
	activeService = "active"
)

// link is the network connection of a route.
type link struct {
	net.Conn
	route *route
}

// routeKey is the attribute of a resolver.Address that tells a handshake its route.
type routeKey struct{}

// watchedTransport turns each connection into a link. A dialer could do that too, but gRPC sets TCP_USER_TIMEOUT only
// if the dialer returns a *net.TCPConn.
type watchedTransport struct {
	credentials.TransportCredentials
}

// ClientHandshake implements credentials.TransportCredentials.
func (t watchedTransport) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	l := &link{raw, credentials.ClientHandshakeInfoFromContext(ctx).Attributes.Value(routeKey{}).(*route)}
	l.route.link.Store(l)
	return t.TransportCredentials.ClientHandshake(ctx, authority, l)
}

// Clone implements credentials.TransportCredentials.
func (t watchedTransport) Clone() credentials.TransportCredentials {
	return watchedTransport{t.TransportCredentials.Clone()}
}

// Read implements net.Conn.
func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if n > 0 {
		l.route.heard.Store(int64(time.Since(l.route.began)))
	}
	return n, err
}

// cutIfHung moves a client away from an exchange that hangs or is cut off. gRPC's keepalive needs at least 10 s for that.
//
// Silence alone is no reason to leave: the calls under way would end with an unknown outcome, and nobody else could
// answer them. So cutIfHung closes a silent connection once a new connection reaches an active exchange. That
// follows the pair's takeover time without knowing it.
func (x *exchanges) cutIfHung(r *route) {
	for r.alive.Err() == nil {
		heard, asked := r.heard.Load(), r.asked.Load()
		if quiet := time.Since(r.began) - time.Duration(heard); quiet < quietMax {
			sleep.For(r.alive, quietMax-quiet)
			continue
		}
		answering, active := x.survey(r.alive)
		silent := sleep.For(r.alive, lastChance) && r.heard.Load() == heard
		// If the probe waits for a free stream, the silence proves nothing about an exchange that answers others.
		if silent && active && (asked || !answering[r.address]) {
			_ = r.link.Load().Close() // gRPC may have closed it already
			return
		}
	}
}

// survey returns the addresses that answer on a new connection, and whether one of them is active. It takes surveyTime.
func (x *exchanges) survey(ctx context.Context) (answering map[string]bool, active bool) {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	answering = make(map[string]bool)
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, address := range x.addresses {
		all.Go(func() {
			answers, isActive := x.ask(ctx, address)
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
func (x *exchanges) ask(ctx context.Context, address string) (answers, active bool) {
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(x.transport), grpc.WithContextDialer(x.names.Dial))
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

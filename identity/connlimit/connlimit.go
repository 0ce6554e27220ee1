// Package connlimit bounds the connections of a gRPC server, and keeps room for the cluster's own programs.
//
// A server can not tell who has connected until the first call arrives. So a new connection is a newcomer at first, and
// its first call decides whether it stays. Clients may hold seven eighths of the places. If all places are taken, a new
// connection replaces a refused one, or else the oldest newcomer. A connection that was admitted is never replaced.
//
// A server that an engine shares with readers has other rules: see Shared.
package connlimit

import (
	"cmp"
	"container/list"
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/countinghouse/countinghouse/identity"
)

const (
	// Default is the default limit of a server.
	Default = 4096
	// Highest is the most files that Linux lets a process open by default.
	Highest = 1 << 20
	// reserveDivisor divides the limit into the number of places that clients can not take.
	reserveDivisor = 8
	// refusedFor is how long a refused connection stays open, so that its client learns why. Closing it then makes the
	// client try its other addresses.
	refusedFor = 250 * time.Millisecond
	// roomPoll is how often a new connection looks for a place while all that it could replace are too young.
	roomPoll = 2 * time.Millisecond

	reservedAgent = "countinghouse-reserved"
)

// Reserved marks a connection as one of a member, an exchange or the operator. Only a server without TLS believes the
// mark. With TLS the certificate decides.
func Reserved() grpc.DialOption { return grpc.WithUserAgent(reservedAgent) }

func isReserved(ctx context.Context, call *tap.Info) bool {
	if id, ok := identity.FromContext(ctx); ok {
		return id.Role == identity.Node || id.Role == identity.Exchange || id.Role == identity.Operator
	}
	agent := call.Header["user-agent"]
	return len(agent) > 0 && strings.HasPrefix(agent[0], reservedAgent)
}

// Limit counts the connections of one or more servers. Each needs both ServerOption and Listen. It is safe for concurrent
// use.
type Limit struct {
	max, clientsMax int
	refusedFor      time.Duration
	grace           time.Duration // how long a newcomer is safe from being replaced
	open            prometheus.Gauge
	refusals        prometheus.Counter

	mu sync.Mutex
	// Each open connection is in one of these lists, oldest first.
	// Invariant: together they have at most max elements, and clients has at most clientsMax.
	newcomers, refused, idle, clients, reserved list.List
}

// New returns a limit of at least one connection. subsystem is the middle of its metrics' names.
func New(connectionsMax int, subsystem string) *Limit {
	return &Limit{
		max: connectionsMax, clientsMax: max(1, connectionsMax-max(1, connectionsMax/reserveDivisor)), refusedFor: refusedFor,
		open: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "countinghouse", Subsystem: subsystem, Name: "connections", Help: "Connections that are open.",
		}),
		refusals: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "countinghouse", Subsystem: subsystem, Name: "connections_refused_total", Help: "Connections closed because too many were open.",
		}),
	}
}

// Describe implements prometheus.Collector.
func (l *Limit) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(l, ch) }

// Collect implements prometheus.Collector.
func (l *Limit) Collect(ch chan<- prometheus.Metric) {
	l.open.Collect(ch)
	l.refusals.Collect(ch)
}

// Listen returns a listener whose connections count against the limit.
func (l *Limit) Listen(on net.Listener) net.Listener { return &listener{on, l} }

type listener struct {
	net.Listener
	limit *Limit
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &Conn{Conn: raw, limit: l.limit}
		loser, wait := l.limit.enter(c)
		for wait > 0 { // later connections wait in the kernel's queue, and keep their order
			time.Sleep(min(wait, roomPoll))
			loser, wait = l.limit.enter(c)
		}
		if loser != nil {
			_ = loser.Close() // its client will try again
		}
		if loser != c {
			return c, nil
		}
	}
}

// enter adds a newcomer. At the limit it returns the connection to close, which is c if all others are admitted. If it returns
// a wait instead, it has changed nothing.
func (l *Limit) enter(c *Conn) (loser *Conn, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count() == l.max {
		loser, wait = l.weakest()
		if wait > 0 {
			return nil, wait
		}
		if l.refused.Len() == 0 { // a refused connection is counted already
			l.refusals.Inc()
		}
		if loser == nil {
			return c, 0
		}
		l.move(loser, nil)
	}
	l.move(c, &l.newcomers)
	return loser, 0
}

// weakest returns the connection that a new one replaces, or how long it takes until there is one, or neither. REQUIRES: mu held.
func (l *Limit) weakest() (loser *Conn, wait time.Duration) {
	refused, idle, newcomer := oldest(&l.refused), oldest(&l.idle), oldest(&l.newcomers)
	if refused != nil || newcomer == nil {
		return cmp.Or(refused, idle), 0
	}
	wait = l.grace - time.Since(newcomer.since)
	switch {
	case idle != nil && wait > 0, idle != nil && idle.since.Before(newcomer.since):
		return idle, 0
	case wait > 0:
		return nil, wait
	}
	return newcomer, 0
}

func oldest(of *list.List) *Conn {
	if of.Len() == 0 {
		return nil
	}
	return of.Front().Value.(*Conn)
}

// count returns the number of open connections. REQUIRES: mu held.
func (l *Limit) count() int {
	return l.newcomers.Len() + l.refused.Len() + l.idle.Len() + l.clients.Len() + l.reserved.Len()
}

// move puts a connection into another list. With nil it frees the connection's place. REQUIRES: mu held.
func (l *Limit) move(c *Conn, to *list.List) {
	if from := c.in.Swap(to); from != nil {
		from.Remove(c.element)
	}
	if to != nil {
		c.element, c.since = to.PushBack(c), time.Now()
	}
	l.open.Set(float64(l.count()))
}

// ServerOption makes a server admit or refuse each connection at its first call. A refused call is not executed.
func (l *Limit) ServerOption() grpc.ServerOption { return grpc.InTapHandle(l.admit) }

func (l *Limit) admit(ctx context.Context, call *tap.Info) (context.Context, error) {
	c := Of(ctx)
	if c == nil {
		return ctx, nil
	}
	if c.in.Load() == &l.newcomers {
		l.judge(c, isReserved(ctx, call))
	}
	if in := c.in.Load(); in == &l.clients || in == &l.reserved {
		return ctx, nil
	}
	return ctx, status.Errorf(codes.Unavailable, "the server has its limit of %d client connections: share connections, or raise its --connections-max", l.clientsMax)
}

func (l *Limit) judge(c *Conn, reserved bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.in.Load() != &l.newcomers: // it was closed meanwhile
	case reserved:
		l.move(c, &l.reserved)
	case l.clients.Len() < l.clientsMax:
		l.move(c, &l.clients)
	default:
		l.refuse(c)
	}
}

// refuse closes a connection after refusedFor. REQUIRES: mu held.
func (l *Limit) refuse(c *Conn) {
	l.move(c, &l.refused)
	l.refusals.Inc()
	time.AfterFunc(l.refusedFor, func() { _ = c.Close() })
}

// Conn is a connection that holds a place.
type Conn struct {
	net.Conn
	// Faults is for the server, to count what the connection's client has done wrong.
	Faults atomic.Int32

	limit   *Limit
	in      atomic.Pointer[list.List] // nil once it is closed; written with limit.mu held, like what follows
	element *list.Element
	since   time.Time // when it came into its list
	reads   int       // that run; only Shared counts them
}

// Close closes the connection and frees its place.
func (c *Conn) Close() error {
	c.limit.mu.Lock()
	c.limit.move(c, nil)
	c.limit.mu.Unlock()
	return c.Conn.Close()
}

// localAddr leads from a call to its connection. gRPC gives a call only the connection's addresses.
type localAddr struct {
	net.Addr
	conn *Conn
}

// Unwrap returns the address of the connection below, which package hangup uses in the same way.
func (a localAddr) Unwrap() net.Addr { return a.Addr }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// Of returns the connection of a gRPC call or an HTTP request, or nil if it did not come through Listen.
func Of(ctx context.Context) *Conn {
	address := ctx.Value(http.LocalAddrContextKey)
	if p, isGRPC := peer.FromContext(ctx); isGRPC && address == nil {
		address = p.LocalAddr
	}
	local, _ := address.(localAddr)
	return local.conn
}

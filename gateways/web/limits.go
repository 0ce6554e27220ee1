package web

import (
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/countinghouse/countinghouse/gateways/fapi"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// Limits bound what clients can make a gateway do. A field that is zero has its default.
type Limits struct {
	// ConnectionsMax and AddressConnectionsMax bound the open connections, in total and per address. Further ones are
	// closed at once. Defaults 65536 and 16384: a bot holds two to four, and a contest may come from one address. Both are
	// lowered to fit the process's limit of open files.
	ConnectionsMax, AddressConnectionsMax int
	// ClientCallsMax bounds a client's concurrent calls, and separately its streams and pages; cancels get more. A client is a
	// certificate, a key, or else an address. Default 64, because the exchange allows 256 streams in total. WebSockets
	// share the gateway's streams, and count only as connections.
	ClientCallsMax int
	// ClientRate bounds a client's average requests per second, with bursts of twice as many. Default 2000.
	ClientRate int
	// BodyBytesMax bounds a request's body, other than that of an order session or a settlement. Default 256 KiB.
	BodyBytesMax int64
	// CallMax is the timeout of a unary call. Default 30 s.
	CallMax time.Duration
	// ReadMax is how long a client may take to read an event before it is disconnected. Default 10 s.
	ReadMax time.Duration
	// WatchersMax bounds the pages that get live updates. Default 256.
	WatchersMax int
}

func (l *Limits) complete() error {
	for _, f := range []struct {
		name string
		v    *int
		def  int
	}{
		{"ConnectionsMax", &l.ConnectionsMax, 1 << 16},
		{"AddressConnectionsMax", &l.AddressConnectionsMax, 1 << 14},
		{"ClientCallsMax", &l.ClientCallsMax, 64},
		{"ClientRate", &l.ClientRate, 2000},
		{"WatchersMax", &l.WatchersMax, 256},
	} {
		if *f.v == 0 {
			*f.v = f.def
		}
		if *f.v < 1 || *f.v > 1<<20 {
			return fmt.Errorf("%s: %d: use 1 to %d", f.name, *f.v, 1<<20)
		}
	}
	if l.BodyBytesMax == 0 {
		l.BodyBytesMax = 256 << 10
	}
	if l.CallMax == 0 {
		l.CallMax = 30 * time.Second
	}
	if l.ReadMax == 0 {
		l.ReadMax = 10 * time.Second
	}
	if l.BodyBytesMax < 0 || l.CallMax < 0 || l.ReadMax < 0 {
		return fmt.Errorf("BodyBytesMax, CallMax, ReadMax: %d, %v, %v: use more than 0", l.BodyBytesMax, l.CallMax, l.ReadMax)
	}
	return nil
}

// filesKept is how many open files clients leave to the gateway, for its own connections, keys and sessions.
const filesKept = 512

// fitFiles lowers the bounds on connections to what a limit of open files allows. One address cannot take them all.
func (l *Limits) fitFiles(files uint64) {
	if room := files - min(files/2, filesKept); room < uint64(l.ConnectionsMax) {
		l.ConnectionsMax, l.AddressConnectionsMax = int(room), min(l.AddressConnectionsMax, int(room-room/4))
	}
}

// clients are the clients that a gateway remembers.
type clients struct {
	limits *Limits
	mu     sync.Mutex
	known  map[string]*clientState // guarded by mu, like busy
	busy   int                     // how many the last forget has kept
}

type clientState struct {
	open [kinds]int
	pace *rate.Limiter
}

// kind is a class of requests with its own limit, so that a client with many streams can still cancel orders.
type kind int

const (
	calls   kind = iota
	cancels      // of single orders; durable ones wait while storage is down
	cancelAlls
	streams
	pages
	sockets
	kinds // how many there are
)

func (k kind) String() string {
	return [...]string{"calls", "cancels", "cancels of all", "streams", "pages", "sockets"}[k]
}

// A client may have cancelsFactor times as many cancels as calls, so that those which wait for storage leave room for a
// whole book. In return their bodies are small.
const cancelsFactor, cancelBodyBytesMax = 256, 8 << 10

func (l *Limits) openMax(of kind) int {
	if of == cancels {
		return cancelsFactor * l.ClientCallsMax
	}
	return l.ClientCallsMax
}

// clientsKept is how many clients are remembered before those without calls are forgotten.
const clientsKept = 4096

// enter lets a client's request in, or says why not. The caller must call leave.
func (m *clients) enter(name string, as kind) (leave func(), reason string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.known[name]
	if c == nil {
		m.forget()
		c = &clientState{pace: rate.NewLimiter(rate.Limit(m.limits.ClientRate), 2*m.limits.ClientRate)}
		m.known[name] = c
	}
	switch {
	case !c.pace.Allow():
		return nil, fmt.Sprintf("more than %d requests a second: send fewer, or use one order session", m.limits.ClientRate)
	case as != sockets && c.open[as] >= m.limits.openMax(as):
		return nil, fmt.Sprintf("%d %s are open already: end some", c.open[as], as)
	}
	c.open[as]++
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		c.open[as]--
	}, ""
}

// forget makes room for another client. REQUIRES: mu held.
func (m *clients) forget() {
	if len(m.known) < m.busy+clientsKept {
		return
	}
	for name, c := range m.known {
		if c.open == [kinds]int{} {
			delete(m.known, name)
		}
	}
	m.busy = len(m.known)
}

// clientName returns the name under which a client's requests are counted. Many clients can share an address, so the
// address alone is used only for those without a certificate or key.
func (a *Access) clientName(r *http.Request) string {
	if name, is := r.Context().Value(holderKey{}).(string); is {
		return name
	}
	if id := callerOf(r.Context()); id != nil {
		return id.String()
	}
	host := hostOf(r.RemoteAddr)
	if a.Keys != nil {
		for _, key := range []string{fapi.KeyOf(r), keys.Of(r)} {
			if h := a.Keys.find(key); key != "" && h != nil {
				return h.Name + " at " + host // the signature is not checked yet: someone who has only seen the key must not use up its owner's limit
			}
		}
	}
	return host
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// boundedListener is a listener that closes connections beyond the limits.
type boundedListener struct {
	net.Listener
	*connections
}

// connections counts a gateway's connections across all its ports.
type connections struct {
	limits  *Limits
	refused func()

	mu    sync.Mutex
	total int
	from  map[string]int // by host; guarded by mu, like total
}

// Bound returns a listener whose connections count as the server's own.
func (s *Server) Bound(l net.Listener) net.Listener { return &boundedListener{l, s.connections} }

func (l *boundedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host := hostOf(c.RemoteAddr().String())
		if l.admit(host) {
			return &countedConn{Conn: c, leave: func() { l.leave(host) }}, nil
		}
		l.refused()
		_ = c.Close() // nothing has been read from it
	}
}

func (l *connections) admit(host string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.limits.ConnectionsMax || l.from[host] >= l.limits.AddressConnectionsMax {
		return false
	}
	l.total++
	l.from[host]++
	return true
}

func (l *connections) leave(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.from[host]--; l.from[host] == 0 {
		delete(l.from, host)
	}
}

func (l *connections) open() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// countedConn is a connection that counts until it is closed.
type countedConn struct {
	net.Conn
	once  sync.Once
	leave func()
}

func (v *countedConn) Close() error {
	v.once.Do(v.leave)
	return v.Conn.Close()
}

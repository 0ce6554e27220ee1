package identity

import (
	"crypto/x509"
	"net"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/countinghouse/countinghouse/identity/revocation"
)

// drainTime is how long calls under way may go on after their peer's certificate has expired or lost its authority.
const drainTime = 5 * time.Second

// connections holds the connections that have finished their handshake. Its pointers
// are weak, because gRPC may drop a connection without closing it.
type connections struct {
	mu   sync.Mutex
	open map[*connection]struct{} // guarded by mu
}

type connection struct {
	conn  weak.Pointer[followedConn]
	chain []*x509.Certificate // as shown by the peer
	key   revocation.Key      // of chain[0]
	usage x509.ExtKeyUsage
	by    []string  // fingerprints of the authorities at the last check; nil before the first one
	until time.Time // when the chain expires
	ends  time.Time // when it is closed; zero until it is drained
}

// followedConn is a connection that leaves the list when it is closed.
type followedConn struct {
	drainable
	leave func()
}

func (c *followedConn) Close() error {
	c.leave()
	return c.drainable.Close()
}

func (l *connections) add(conn drainable, chain []*x509.Certificate, usage x509.ExtKeyUsage) net.Conn {
	c := &connection{chain: chain, key: revocation.KeyOf(chain[0]), usage: usage}
	f := &followedConn{drainable: conn, leave: func() { l.remove(c) }}
	c.conn = weak.Make(f)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = make(map[*connection]struct{})
	}
	l.open[c] = struct{}{}
	return f
}

func (l *connections) remove(c *connection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, c)
}

func (l *connections) all() []*connection {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]*connection, 0, len(l.open))
	for c := range l.open {
		out = append(out, c)
	}
	return out
}

// Sweep ends connections whose peer's certificate has expired, is revoked or is not
// trusted any more. Unless it is revoked, the client is first asked to reconnect, and a Sweep some seconds later
// closes what is left. Run calls it after each check of the files. Calls must not overlap.
func (s *Source) Sweep() {
	now, set, revoked := s.options.Now(), s.current.Load(), s.revoked.Load().keys
	for _, c := range s.conns.all() {
		f := c.conn.Value()
		if f == nil {
			s.conns.remove(c)
			continue
		}
		isRevoked := revoked.Has(c.key)
		if c.ends.IsZero() {
			if !isRevoked && c.holds(set, now) {
				continue
			}
			s.metrics.ended.Inc()
			s.options.Logger.Info("closing a connection: its peer's certificate is no longer valid", "peer", f.RemoteAddr().String(), "revoked", isRevoked)
			c.ends = now.Add(drainTime)
			f.drain()
		}
		if isRevoked || !now.Before(c.ends) {
			_ = f.Close() // gRPC notices, and fails its calls
		}
	}
}

// holds reports whether the peer is still trusted.
func (c *connection) holds(s *set, now time.Time) bool {
	if c.by == nil || !slices.Equal(c.by, s.fingerprints) {
		_, until, err := s.verify(c.chain, c.usage, now)
		if err != nil {
			return false
		}
		c.by, c.until = s.fingerprints, until
	}
	return !now.After(c.until)
}

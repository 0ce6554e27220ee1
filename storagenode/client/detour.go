package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/internal/tunnel"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// A member may be out of the client's reach, and still lead its shard. The client then connects to it through another
// member. That changes nothing for other clients, which may reach other members.

const (
	// suspectAfter is how long a call, and then a ping, may go unanswered before the client looks for a detour.
	suspectAfter = 500 * time.Millisecond
	// detourTimeout bounds the first ping on a new route.
	detourTimeout = 2 * time.Second
	// examineEvery is the pause after a link was examined. A detour is examined again and again.
	examineEvery = time.Second
)

var errRouteChanged = status.Error(codes.Unavailable, "the connection has moved to another linkRoute")

// ping reports whether the node answers in time. An error of its own is an answer too.
func ping(ctx context.Context, conn grpc.ClientConnInterface, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, new(grpc_health_v1.HealthCheckRequest))
	return !unanswered(err) && status.Code(err) != codes.Canceled
}

func unanswered(err error) bool {
	code := status.Code(err)
	return (code == codes.Unavailable || code == codes.DeadlineExceeded) && rpcerr.FromError(err) == nil
}

// expect suspects the link to an address unless the timer is stopped soon.
func (s *shard) expect(address string) *time.Timer {
	return time.AfterFunc(suspectAfter, func() { s.suspect(address) })
}

// suspect examines the link to an address in the background, at most once in examineEvery.
func (s *shard) suspect(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.links[address]
	if l == nil || len(s.members) == 1 && s.has(address) {
		return
	}
	if l.examined {
		l.doubted = true
		return
	}
	l.examined = true
	go func() {
		for again := true; again; {
			s.examine(address, l)
			sleep.For(s.life, examineEvery)
			s.mu.Lock()
			mayBeStuck := l.doubted && l.users > 0
			again = (l.detour || mayBeStuck) && s.links[address] == l && s.life.Err() == nil
			l.examined, l.doubted = again, false
			s.mu.Unlock()
		}
	}()
}

// examine moves a link to a route that works, and prefers the direct one.
func (s *shard) examine(address string, l *link) {
	old := s.routeOf(l)
	if old.detour {
		if direct := s.try(address, detourTimeout); direct != nil {
			s.reroute(address, l, linkRoute{conn: direct})
			return
		}
	}
	if ping(s.life, old.conn, suspectAfter) {
		return
	}
	go s.watchSilent(address, l)
	for _, via := range s.allMembers() {
		if via.Address == address {
			continue
		}
		began := time.Now()
		detour := s.try(address, detourTimeout, grpc.WithContextDialer(s.through(via.Address)))
		if detour == nil {
			continue
		}
		// The member is alive now. It may only have been paused, busy or starting, so the old route gets another chance.
		if s.routeWorks(address, s.routeOf(l), max(suspectAfter, 2*time.Since(began))) {
			detour.Close()
		} else {
			s.reroute(address, l, linkRoute{conn: detour, detour: true})
		}
		return
	}
}

func (s *shard) routeOf(l *link) linkRoute {
	s.mu.Lock()
	defer s.mu.Unlock()
	return l.linkRoute
}

// routeWorks tests a direct route with a new connection, because the old one may be crowded or waiting to reconnect.
func (s *shard) routeWorks(address string, r linkRoute, within time.Duration) bool {
	if r.detour {
		return ping(s.life, r.conn, within)
	}
	direct := s.try(address, within)
	if direct != nil {
		direct.Close()
	}
	return direct != nil
}

// try returns a new connection on which the member has answered, or nil.
func (s *shard) try(address string, within time.Duration, options ...grpc.DialOption) *connection {
	conn, err := s.newConn(address, options...)
	if err != nil {
		return nil
	}
	if !ping(s.life, conn, within) {
		conn.Close()
		return nil
	}
	return conn
}

// reroute gives a link another connection. The calls on the old one fail, and are retried.
func (s *shard) reroute(address string, l *link, r linkRoute) {
	s.mu.Lock()
	if s.links[address] == l {
		l.linkRoute, r = r, l.linkRoute
		if l.kept {
			go hosts.KeepConnected(l.conn.ClientConn)
		}
	}
	s.mu.Unlock()
	r.conn.Close()
}

// rerouted makes the error of a call temporary if reroute has cancelled the call.
func (s *shard) rerouted(conn *grpc.ClientConn, err error) error {
	if status.Code(err) != codes.Canceled || errors.As(err, new(errOnce)) || errors.As(err, new(errYield)) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.links[addressOf(conn)]; l != nil && l.conn.ClientConn != conn {
		return errRouteChanged
	}
	return err
}

// isDetour reports whether the link to an address leads through another member.
func (s *shard) isDetour(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.links[address] != nil && s.links[address].detour
}

// through returns a dialler that asks the member at via to relay. Each tunnel has its own connection to that member.
func (s *shard) through(via string) hosts.DialFunc {
	return func(dialling context.Context, address string) (net.Conn, error) {
		conn, err := s.newConn(via)
		if err != nil {
			return nil, err
		}
		return s.tunnel(dialling, conn.ClientConn, address)
	}
}

// tunnel connects to the member at an address through a relay. It closes the relay's connection when the tunnel ends.
func (s *shard) tunnel(dialling context.Context, relay *grpc.ClientConn, address string) (net.Conn, error) {
	defer context.AfterFunc(dialling, func() { relay.Close() })()
	stream, err := storagepb.NewRelayClient(relay).Tunnel(metadata.AppendToOutgoingContext(s.life, ClusterKey, s.cluster, ShardKey, s.def.Name))
	if err == nil {
		err = stream.Send(&storagepb.TunnelBytes{Member: s.nameOf(address)})
	}
	if err != nil {
		relay.Close()
		return nil, err
	}
	near, far := net.Pipe()
	life, end := context.WithCancel(s.life)
	go func() {
		defer relay.Close()
		defer end()
		tunnel.Join(life, stream, far)
	}()
	return tunnelEnd{near, end}, nil
}

// tunnelEnd ends its tunnel when it is closed, even if the relay has fallen silent.
type tunnelEnd struct {
	net.Conn
	end context.CancelFunc
}

func (t tunnelEnd) Close() error {
	t.end()
	return t.Conn.Close()
}

// nameOf returns the id of the member at an address, which may be a proxy's, or else the address.
func (s *shard) nameOf(address string) string {
	members := s.allMembers()
	if i := slices.IndexFunc(members, func(m Member) bool { return m.Address == address }); i >= 0 {
		return members[i].ID
	}
	return address
}

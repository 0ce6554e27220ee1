package connlimit

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

type server struct {
	*Limit
	t       *testing.T
	address string
}

func serve(t *testing.T, connectionsMax int, refusedFor time.Duration, options ...grpc.ServerOption) *server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{New(connectionsMax, "test"), t, l.Addr().String()}
	s.refusedFor = refusedFor
	g := grpc.NewServer(append(options, s.ServerOption())...)
	grpc_health_v1.RegisterHealthServer(g, health.NewServer())
	go g.Serve(s.Listen(l))
	t.Cleanup(g.Stop)
	return s
}

func (s *server) dial(options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+s.address, append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, options...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	return conn
}

func (s *server) call(conn *grpc.ClientConn) error {
	_, err := grpc_health_v1.NewHealthClient(conn).Check(s.t.Context(), &grpc_health_v1.HealthCheckRequest{})
	return err
}

func (s *server) admits(conn *grpc.ClientConn) *grpc.ClientConn {
	s.t.Helper()
	if err := s.call(conn); err != nil {
		s.t.Fatal(err)
	}
	return conn
}

func (s *server) refuses(conn *grpc.ClientConn) {
	s.t.Helper()
	if err := s.call(conn); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "--connections-max") {
		s.t.Fatalf("want a refusal that names the flag, got %v", err)
	}
}

// silent connects without a word. It returns when the server has greeted the connection, or closed it.
func (s *server) silent() (_ net.Conn, greeted bool) {
	conn, err := net.Dial("tcp", s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	_, err = conn.Read(make([]byte, 1))
	return conn, err == nil
}

func (s *server) counts(open, refusals float64) {
	s.t.Helper()
	if o, r := testutil.ToFloat64(s.open), testutil.ToFloat64(s.refusals); o != open || r != refusals {
		s.t.Fatalf("%v open and %v refused, want %v and %v", o, r, open, refusals)
	}
}

func TestClientsLeaveRoomForTheCluster(t *testing.T) {
	s := serve(t, 16, time.Hour)
	var admitted []*grpc.ClientConn
	for range 14 {
		admitted = append(admitted, s.admits(s.dial()))
	}
	silent, _ := s.silent()
	s.refuses(s.dial())
	s.counts(16, 1)

	admitted = append(admitted, s.admits(s.dial(Reserved()))) // replaces the refused connection, though the silent one is older
	s.counts(16, 1)
	admitted = append(admitted, s.admits(s.dial(Reserved())))
	io.Copy(io.Discard, silent)
	s.counts(16, 2)

	if _, greeted := s.silent(); greeted {
		t.Error("a connection beyond the limit is served")
	}
	for _, conn := range admitted {
		s.admits(conn)
	}
	s.counts(16, 3)
}

func TestARefusedClientIsDisconnectedAndGetsAFreedPlace(t *testing.T) {
	s := serve(t, 2, time.Millisecond)
	first, second := s.admits(s.dial()), s.dial()
	if err := s.call(second); status.Code(err) != codes.Unavailable {
		t.Fatal(err)
	}
	second.WaitForStateChange(t.Context(), connectivity.Ready)
	first.Close()
	for s.call(second) != nil { // until the server has noticed
		second.WaitForStateChange(t.Context(), connectivity.Ready)
	}
}

func TestWithTLSTheCertificateDecides(t *testing.T) {
	authority := identitytest.Authority(t, "test")
	self := identity.Identity{Cluster: "test", Role: identity.Exchange}
	as := func(role identity.Role) grpc.DialOption {
		id := identity.Identity{Cluster: "test", Role: role}
		if role == identity.Node {
			id.Shard = "s1"
		}
		return grpc.WithTransportCredentials(identitytest.Source(t, authority, id).Client(self))
	}
	for role, reserved := range map[identity.Role]bool{
		identity.Node: true, identity.Exchange: true, identity.Operator: true, identity.Reader: false, identity.Exporter: false, identity.Trader: false,
	} {
		t.Run(string(role), func(t *testing.T) {
			s := serve(t, 2, time.Hour, grpc.Creds(identitytest.Source(t, authority, self).Server()))
			s.admits(s.dial(as(identity.Reader)))
			if reserved {
				s.admits(s.dial(as(role)))
			} else {
				s.refuses(s.dial(as(role), Reserved()))
			}
		})
	}
}

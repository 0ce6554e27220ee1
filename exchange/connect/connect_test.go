package connect

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

func serve(t *testing.T) (address string, s *grpc.Server) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s = grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return l.Addr().String(), s
}

// A connection fails over to the other exchange when the first one dies.
func TestDialGoesOnToTheOtherExchange(t *testing.T) {
	first, dying := serve(t)
	second, _ := serve(t)
	conn := reach(t, first, func() (*grpc.ClientConn, error) {
		return Dial(t.Context(), []string{"127.0.0.1:1", first, second}, nil)
	})
	defer conn.Close()
	dying.Stop()
	if got := ask(t, conn); got != second {
		t.Errorf("%s answers after the death of %s, want %s", got, first, second)
	}
}

// reach returns a connection on which the exchange at first answers. gRPC also tries the next address if one takes
// 250 ms, as on a busy machine. Only then may another exchange answer, and reach connects again.
func reach(t *testing.T, first string, connect func() (*grpc.ClientConn, error)) *grpc.ClientConn {
	t.Helper()
	for tries := 1; ; tries++ {
		began := time.Now()
		conn, err := connect()
		if err != nil {
			t.Fatal(err)
		}
		got := ask(t, conn)
		if got == first {
			return conn
		}
		conn.Close()
		if time.Since(began) < 250*time.Millisecond || tries == 5 {
			t.Fatalf("%s answers, want %s", got, first)
		}
	}
}

// ask returns the address of the exchange that answers.
func ask(t *testing.T, conn *grpc.ClientConn) string {
	t.Helper()
	for {
		var from peer.Peer
		_, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&from), grpc.WaitForReady(true))
		if status.Code(err) == codes.Unavailable { // the call went to the one that died
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		return from.Addr.String()
	}
}

// Failover finds the other exchange even if DNS is down when its name is first needed.
func TestDialNeedsNoNameServerInAnEmergency(t *testing.T) {
	first, dying := serve(t)
	second, _ := serve(t)
	_, portOfFirst, _ := net.SplitHostPort(first)
	_, portOfSecond, _ := net.SplitHostPort(second)
	var away atomic.Bool
	asked := make(chan string, 100)
	lookup := func(_ context.Context, host string) ([]string, error) {
		if away.Load() {
			return nil, &net.DNSError{Err: "i/o timeout", Name: host, IsTimeout: true}
		}
		asked <- host
		return []string{"127.0.0.1"}, nil
	}
	conn := reach(t, first, func() (*grpc.ClientConn, error) {
		return dial(t.Context(), []string{"exchange-0:" + portOfFirst, "exchange-1:" + portOfSecond}, nil, lookup)
	})
	defer conn.Close()
	for host := range asked {
		if host == "exchange-1" {
			break
		}
	}
	away.Store(true)
	dying.Stop()
	if got := ask(t, conn); got != second {
		t.Errorf("%s answers, want %s", got, second)
	}
}

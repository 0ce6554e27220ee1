package localuser

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lab/testkit/otheruser"
)

func TestOnlyTheNamedUsersReachAServer(t *testing.T) {
	stranger := otheruser.Dialer(t)
	for allowed, want := range map[string]string{"1": "--allow-user", "1,4321": "welcome", "all": "welcome"} {
		var users Users
		if err := users.Set(allowed); err != nil {
			t.Fatal(err)
		}
		open, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l := users.Only(open, slog.New(slog.DiscardHandler))
		defer l.Close()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				io.WriteString(conn, "welcome")
				conn.Close()
			}
		}()
		for dialer, want := range map[*net.Dialer]string{stranger: want, new(net.Dialer): "welcome"} {
			conn, err := dialer.DialContext(t.Context(), "tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			if want != "welcome" {
				io.WriteString(conn, "GET / HTTP/1.1\r\nHost: here\r\n\r\n")
			}
			got, _ := io.ReadAll(conn)
			conn.Close()
			if !strings.Contains(string(got), want) {
				t.Errorf("with %s, a caller reads %q, not %s", allowed, got, want)
			}
		}
	}
}

func TestAStrangerIsToldByGRPCAndHoldsNothing(t *testing.T) {
	stranger := otheruser.Dialer(t)
	open, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, address := grpc.NewServer(), open.Addr().String()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go server.Serve(Users{}.Only(open, slog.New(slog.DiscardHandler)))
	defer server.Stop()
	call := func(d *net.Dialer) error {
		dial := func(ctx context.Context, address string) (net.Conn, error) { return d.DialContext(ctx, "tcp", address) }
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, err = healthpb.NewHealthClient(conn).Check(t.Context(), new(healthpb.HealthCheckRequest))
		return err
	}
	if err := call(stranger); status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "let you in with --allow-user") {
		t.Errorf("a stranger gets: %v", err)
	}

	silent := make([]net.Conn, 2*refusalsMax)
	for i := range silent {
		if silent[i], err = stranger.DialContext(t.Context(), "tcp", address); err != nil {
			t.Fatal(err)
		}
		defer silent[i].Close()
	}
	if err := call(new(net.Dialer)); err != nil {
		t.Errorf("beside silent strangers, the owner gets: %v", err)
	}
	for _, conn := range silent {
		conn.SetReadDeadline(time.Now().Add(30 * refusalTime))
		if _, err := io.ReadAll(conn); err != nil {
			t.Errorf("a silent stranger's connection: %v", err)
		}
	}
}

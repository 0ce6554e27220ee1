package pair

import (
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/exchange/server"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// Two exchanges with different TakeoverAfter reject each other's heartbeats. The starting one must not interrupt the
// active one, or they would take over from each other for ever.
func TestAnExchangeThatIsSetUpOtherwiseGoesOn(t *testing.T) {
	other, err := New(Config{Cluster: "test", Partner: "127.0.0.1:1", TakeoverAfter: 2 * TakeoverMin})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, trades := grpc.NewServer(), health.NewServer()
	pb.RegisterPairServer(s, other)
	grpc_health_v1.RegisterHealthServer(s, trades)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	n, err := New(Config{Cluster: "test", Partner: l.Addr().String(), TakeoverAfter: TakeoverMin})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	trades.SetServingStatus(server.ActiveService, grpc_health_v1.HealthCheckResponse_SERVING)
	for began := time.Now(); n.driver.StartsActive(t.Context()); {
		if time.Since(began) > 10*time.Second { // a busy machine answers late
			t.Fatal("an exchange that trades would be interrupted")
		}
	}
	trades.SetServingStatus(server.ActiveService, grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	if !n.driver.StartsActive(t.Context()) {
		t.Error("neither would trade")
	}
}

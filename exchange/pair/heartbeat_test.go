package pair

import (
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

func TestHeartbeats(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var nodes [2]*Node
	for i := range nodes {
		if nodes[i], err = New(Config{Cluster: "test", Partner: l.Addr().String()}); err != nil {
			t.Fatal(err)
		}
		defer nodes[i].Close()
	}
	active, standby := nodes[0], nodes[1]
	s := grpc.NewServer()
	pb.RegisterPairServer(s, standby)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	c := heartbeats{partner: active.partner}
	defer c.close()
	request := active.request(pb.PairRole_PAIR_ROLE_ACTIVE)
	expect := func(role pb.PairRole) {
		t.Helper()
		if answer, err := c.send(t.Context(), request, time.Minute); answer.GetRole() != role {
			t.Fatalf("%v, %v; want %v", answer, err, role)
		}
	}

	expect(pb.PairRole_PAIR_ROLE_STARTING)
	first := c.stream
	standby.become(pb.PairRole_PAIR_ROLE_STANDBY, nil)
	expect(pb.PairRole_PAIR_ROLE_STANDBY)
	if c.stream != first || !standby.heard() {
		t.Errorf("same stream: %t; the standby has heard: %t", c.stream == first, standby.heard())
	}

	standby.mu.Lock() // it is frozen
	answer, err := c.send(t.Context(), request, 10*time.Millisecond)
	standby.mu.Unlock()
	if err == nil || c.stream != nil {
		t.Fatalf("%v, %v: the next request would get this one's late answer", answer, err)
	}
	standby.become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	expect(pb.PairRole_PAIR_ROLE_ACTIVE)

	if _, err := c.send(t.Context(), &pb.HeartbeatRequest{Cluster: "other"}, time.Minute); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("an exchange of another cluster: %v", err)
	}

	expect(pb.PairRole_PAIR_ROLE_ACTIVE)
	close(standby.ended)
	if _, err := c.stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the stream to an exchange that has ended: %v", err)
	}
}

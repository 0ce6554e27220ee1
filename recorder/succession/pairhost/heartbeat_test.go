package pairhost

import (
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

func newMember(t *testing.T, partner string) *Member {
	m, err := New(Config{Cluster: "test", Partner: partner, TakeoverAfter: TakeoverMax}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Conn.Close() })
	return m
}

// heldBack sends nothing while a lock is held.
type heldBack struct {
	grpc.ServerStream
	*sync.Mutex
}

func (h heldBack) SendMsg(m any) error {
	h.Lock()
	defer h.Unlock()
	return h.ServerStream.SendMsg(m)
}

func TestHeartbeats(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	active, standby := newMember(t, l.Addr().String()), newMember(t, "127.0.0.1:1") // the active one has no server here
	var frozen sync.Mutex
	s := grpc.NewServer(grpc.StreamInterceptor(func(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
		return serve(srv, heldBack{stream, &frozen})
	}))
	pb.RegisterPairServer(s, standby)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	c := heartbeats{partner: pb.NewPairClient(active.Conn)}
	defer c.Rest()
	request := active.Driver.Request(pb.PairRole_PAIR_ROLE_ACTIVE)
	expect := func(role pb.PairRole) {
		t.Helper()
		if answer, err := c.Beat(t.Context(), request, time.Minute); answer.GetRole() != role {
			t.Fatalf("%v, %v; want %v", answer, err, role)
		}
	}

	expect(pb.PairRole_PAIR_ROLE_STARTING)
	first := c.stream
	standby.Driver.Become(pb.PairRole_PAIR_ROLE_STANDBY, nil)
	expect(pb.PairRole_PAIR_ROLE_STANDBY)
	if c.stream != first || !standby.Driver.Status().Heard {
		t.Errorf("same stream: %t; the standby has heard: %t", c.stream == first, standby.Driver.Status().Heard)
	}

	frozen.Lock()
	answer, err := c.Beat(t.Context(), request, 10*time.Millisecond)
	frozen.Unlock()
	if err == nil || c.stream != nil {
		t.Fatalf("%v, %v: the next request would get this one's late answer", answer, err)
	}
	standby.Driver.Become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	expect(pb.PairRole_PAIR_ROLE_ACTIVE)

	if _, err := c.Beat(t.Context(), &pb.HeartbeatRequest{Cluster: "other"}, time.Minute); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("an exchange of another cluster: %v", err)
	}

	standby.Driver.OnFence(7)
	third := active.Driver.Request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)
	third.Process++
	if answer, err := c.Beat(t.Context(), third, time.Minute); err != nil || answer.GetPairIncarnation() != 0 {
		t.Errorf("a third exchange learns whom it may fence: %v, %v", answer, err)
	}

	expect(pb.PairRole_PAIR_ROLE_ACTIVE)
	standby.End()
	if _, err := c.stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the stream to an exchange that has ended: %v", err)
	}
}

package server

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/access"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// aged is the backend of a standby.
type aged struct {
	Backend
	age time.Duration
}

func (a aged) Age() time.Duration { return a.age }

// anyRequest has fields that many requests share. Each takes those that it knows.
const anyRequest = `{"account": 1, "instrument": "IF2501", "current": true, "side": "SIDE_BUY", "offset": "OFFSET_OPEN", "price": "3921.4", "volume": 1}`

// outcomeOf calls a method with anyRequest. It leaves a subscription as soon as that is accepted.
func outcomeOf(t *testing.T, conn *grpc.ClientConn, method string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	d := methodOf(method)
	in, out := emptyOf(d.Input()), emptyOf(d.Output())
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(anyRequest), in); err != nil {
		t.Fatal(method, err)
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	_ = stream.SendMsg(in) // RecvMsg returns the error
	_ = stream.CloseSend()
	if header, _ := stream.Header(); header != nil && d.IsStreamingServer() {
		return nil
	}
	if err := stream.RecvMsg(out); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if r, is := out.(*pb.OrderResponse); is && refusedBy(r) {
		return status.Error(codes.Unavailable, r.Message)
	}
	return nil
}

// Every method that a server registers gives every role the same outcome at the active exchange and at its partner,
// whether that stands by, is stale, or is still starting.
func TestEveryRoleGetsTheSameThroughBothExchanges(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	self := identity.Identity{Cluster: "test", Role: identity.Exchange}
	dial := func(address string, as identity.Identity) *grpc.ClientConn {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(identitytest.Source(t, ca, as).Client(self)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	serve := func(partner grpc.ClientConnInterface) (*Server, string) {
		s, err := New(Options{TLS: identitytest.Source(t, ca, self), Partner: partner, Pair: struct {
			recorderpb.UnimplementedPairServer
			recorderpb.UnimplementedTakeoverServer
		}{}})
		if err != nil {
			t.Fatal(err)
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go s.Serve(l)
		t.Cleanup(func() { s.Stop(0) })
		return s, l.Addr().String()
	}
	active, direct := serve(nil)
	standby, standbyAt := serve(dial(direct, self))
	stale, staleAt := serve(dial(direct, self))
	_, startingAt := serve(dial(direct, self))
	lease := new(lease.Lease)
	lease.Extend(time.Now().Add(time.Hour))
	mirror := startWith(t, Options{}, func(c *exchange.Config) { c.Lease = lease }).x
	lease.End() // it answers only queries
	if err := errors.Join(active.Start(start(t, Options{}).x), standby.StandBy(aged{mirror, 0}), stale.StandBy(aged{mirror, time.Hour})); err != nil {
		t.Fatal(err)
	}
	callers := []identity.Identity{{Cluster: "test", Role: identity.Trader, Participant: "other"}}
	for _, role := range identity.Roles {
		id := identity.Identity{Cluster: "test", Role: role}
		if role == identity.Node {
			id.Shard = "s1"
		}
		callers = append(callers, id)
	}
	for _, id := range callers {
		conn := dial(direct, id)
		partners := map[string]*grpc.ClientConn{"standby": dial(standbyAt, id), "stale": dial(staleAt, id), "starting": dial(startingAt, id)}
		for _, method := range active.methods() {
			want, allowed := outcomeOf(t, conn, method), slices.Contains(access.Methods[method], id.Role)
			if !allowed && status.Code(want) != codes.PermissionDenied {
				t.Errorf("%s may not call %s: %v", id, method, want)
			}
			for state, partner := range partners {
				code := status.Code(want)
				if allowed && state == "starting" && needsBackend(method) {
					code = codes.Unavailable
				}
				if got := outcomeOf(t, partner, method); status.Code(got) != code {
					t.Errorf("%s calls %s\nactive: %v\n%s: %v", id, method, want, state, got)
				}
			}
		}
	}
}

// needsBackend reports whether a starting exchange refuses a method instead of forwarding it.
func needsBackend(method string) bool {
	d := methodOf(method)
	return method == pb.Control_Role_FullMethodName || d.IsStreamingServer() && slices.Contains(services, string(d.Parent().FullName()))
}

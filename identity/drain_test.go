package identity_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/controllers/certificates"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// rotation is a client and a server that are connected under an authority that is being replaced.
type rotation struct {
	clock   clock
	conn    *grpc.ClientConn
	next    *certificates.Authority
	dirs    map[string]*identitytest.Dir
	sources map[string]*identity.Source
}

var sides = map[string]identity.Identity{"server": node1, "client": exchange}

func newRotation(t *testing.T, intercept grpc.UnaryServerInterceptor) *rotation {
	t.Helper()
	old := identitytest.Authority(t, "demo")
	r := &rotation{next: identitytest.Authority(t, "demo"), dirs: map[string]*identitytest.Dir{}, sources: map[string]*identity.Source{}}
	for side, id := range sides {
		r.dirs[side] = identitytest.NewDir(t)
		r.dirs[side].Put(identitytest.Pair(t, old, id), identitytest.Bundle(old, r.next))
		var err error
		if r.sources[side], err = identity.Open(r.dirs[side].Path, identity.Options{Now: r.clock.now}); err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(r.sources["server"].Server()), grpc.UnaryInterceptor(intercept))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(l)
	t.Cleanup(server.Stop)
	r.conn = dial(t, l.Addr().String(), r.sources["client"].Client(node1))
	connect(t, r.conn)
	for side, id := range sides {
		r.dirs[side].Put(identitytest.Pair(t, r.next, id), identitytest.Bundle(old, r.next))
	}
	return r
}

// end removes the old authority on one side.
func (r *rotation) end(t *testing.T, side string) {
	r.dirs[side].Put(identitytest.Pair(t, r.next, sides[side]), identitytest.Bundle(r.next))
	r.sources[side].Refresh()
	r.sources[side].Sweep()
}

func TestCallsOutlastTheEndOfARotationAndStreamsEndSoonAfter(t *testing.T) {
	for side := range sides {
		t.Run(side, func(t *testing.T) {
			arrived, release := make(chan struct{}), make(chan struct{})
			r := newRotation(t, func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
				if len(metadata.ValueFromIncomingContext(ctx, "hold")) > 0 {
					close(arrived)
					<-release
				}
				return next(ctx, req)
			})
			client := grpc_health_v1.NewHealthClient(r.conn)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			stream, err := client.Watch(ctx, &grpc_health_v1.HealthCheckRequest{})
			if err == nil {
				_, err = stream.Recv()
			}
			if err != nil {
				t.Fatal(err)
			}
			held := make(chan error)
			go func() {
				_, err := client.Check(metadata.AppendToOutgoingContext(ctx, "hold", "yes"), &grpc_health_v1.HealthCheckRequest{})
				held <- err
			}()
			<-arrived

			r.end(t, side)
			lost(t, r.conn)
			if err := check(t, r.conn); err != nil {
				t.Errorf("a new call: %v", err)
			}
			close(release)
			if err := <-held; err != nil {
				t.Errorf("the call under way: %v", err)
			}

			r.clock.skip(5 * time.Second)
			r.sources[side].Sweep()
			if _, err := stream.Recv(); err == nil || ctx.Err() != nil {
				t.Errorf("the stream under the old authority has not ended: %v", err)
			}
		})
	}
}

// The answers' headers take several frames and several writes, between which no other frame may come.
func TestNoCallFailsAtTheEndOfARotationUnderLoad(t *testing.T) {
	long.Scenario(t)
	for side := range sides {
		t.Run(side, func(t *testing.T) {
			large := metadata.Pairs("large", strings.Repeat("~", 100_000))
			r := newRotation(t, func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
				grpc.SetHeader(ctx, large)
				return next(ctx, req)
			})
			var all sync.WaitGroup
			for caller := range 8 {
				all.Go(func() {
					for call := range 20 {
						if caller == 0 && call == 5 {
							r.end(t, side)
						}
						if err := check(t, r.conn); err != nil {
							t.Error(err)
						}
					}
				})
			}
			all.Wait()
		})
	}
}

package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// freezeLeader starts a group whose first member leads, and then answers neither calls nor pings. Attempts never time out.
// pings gets a value for each ping that has failed.
func freezeLeader(t *testing.T) (g *group, fakes []*fake, c *Client, pings <-chan struct{}) {
	g, fakes, _ = startGroup(t, 3)
	var isFrozen atomic.Bool
	failed := make(chan struct{}, 1000)
	dropPings := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
		isToFrozen := isFrozen.Load() && addressOf(conn) == fakes[0].address
		if !isToFrozen || method != grpc_health_v1.Health_Check_FullMethodName {
			return invoke(ctx, method, req, reply, conn, o...)
		}
		<-ctx.Done()
		failed <- struct{}{}
		return status.FromContextError(ctx.Err()).Err()
	}
	def := Shard{Name: "s1", Instruments: []string{"IF2501"}, Members: members(fakes...)}
	c, err := New(&Map{Cluster: "test", Shards: []Shard{def}}, Options{AttemptTimeout: time.Hour, Dial: []grpc.DialOption{grpc.WithUnaryInterceptor(dropPings)}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := c.OpenStream(bounded(t), testSymbol, 1); err != nil {
		t.Fatal(err)
	}
	isFrozen.Store(true)
	t.Cleanup(g.silence(fakes[0], nil))
	return g, fakes, c, failed
}

func TestACallLeavesAFrozenLeaderOnceAnotherIsElected(t *testing.T) {
	t.Parallel()
	g, fakes, c, pings := freezeLeader(t)
	ctx, before := bounded(t), fakes[0].callCount()
	answered := make(chan error, 1)
	go func() {
		_, err := c.OpenStream(ctx, testSymbol, 2)
		answered <- err
	}()
	for range 2 {
		select {
		case <-pings:
		case err := <-answered:
			t.Fatalf("the call has ended before the election: %v", err)
		}
	}
	g.lead(fakes[2])
	if err := <-answered; err != nil {
		t.Fatal(err)
	}
	if calls := fakes[0].callCount() - before; calls != 1 {
		t.Errorf("the frozen member was called %d times; until the election, it may only have been slow", calls)
	}
}

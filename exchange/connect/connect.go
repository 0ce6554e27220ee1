// Package connect connects clients to a cluster's exchanges.
package connect

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
)

const (
	reconnectMin = 20 * time.Millisecond
	reconnectMax = 500 * time.Millisecond
	connectMax   = time.Second
	// aliveEvery and aliveMax are the keepalive interval and timeout, which detect a dead machine if no exchange takes over.
	aliveEvery = 10 * time.Second
	aliveMax   = 3 * time.Second
	// The flow control windows are fixed, because gRPC would send a ping after each answer to estimate them.
	streamWindowBytes = 256 << 10
	connWindowBytes   = 4 << 20
)

// Dial returns a connection to the first of the addresses (host:port) that answers, and fails over to the next. Either
// exchange of a pair accepts all calls. source is the client's certificate, or nil; the caller must run it. Until ctx
// ends, the names are resolved periodically and cached, so that failover works even while DNS is down.
//
// Also until ctx ends, the connection leaves a silent exchange within a second after another one is active. Calls under
// way then fail with Unavailable, and may have been executed.
func Dial(ctx context.Context, addresses []string, source *identity.Source) (*grpc.ClientConn, error) {
	return dial(ctx, addresses, source, nil)
}

func dial(ctx context.Context, addresses []string, source *identity.Source, lookup hosts.LookupFunc) (*grpc.ClientConn, error) {
	return dialHosts(ctx, addresses, source, hosts.New(nil, lookup))
}

func dialHosts(ctx context.Context, addresses []string, source *identity.Source, names *hosts.Book) (*grpc.ClientConn, error) {
	names.Watch(addresses)
	go names.Run(ctx)
	transport := insecure.NewCredentials()
	if source != nil {
		transport = source.Client(identity.Identity{Cluster: source.Self().Cluster, Role: identity.Exchange})
	}
	list, state := manual.NewBuilderWithScheme("exchanges"), resolver.State{}
	for _, a := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: a, Attributes: attributes.New(addressKey{}, a)})
	}
	list.InitialState(state)
	w := &watchdog{addresses: slices.Clone(addresses), names: names, transport: transport, began: time.Now(), links: make(map[*link]bool)}
	conn, err := grpc.NewClient("exchanges:///all", grpc.WithResolvers(list), grpc.WithTransportCredentials(watchedTransport{transport, w}), grpc.WithContextDialer(names.Dial),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(exchangepb.AnswerBytesMax)),
		grpc.WithStaticStreamWindowSize(streamWindowBytes), grpc.WithStaticConnWindowSize(connWindowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: aliveEvery, Timeout: aliveMax}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: reconnectMin, Multiplier: 2, Jitter: 0.2, MaxDelay: reconnectMax}, MinConnectTimeout: connectMax,
		}),
	)
	if err != nil {
		return nil, err
	}
	go w.run(ctx, conn)
	return conn, nil
}

package host

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/countinghouse/countinghouse/internal/fact"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

var errKnocked = errors.New("this connection only looks for a sign of life")

// Knock connects again and again until ctx ends, and reports whether a byte has come back. gRPC's errors cannot tell that:
// a refused handshake and a dead machine have the same code.
//
// It needs no certificate. A server with TLS answers a ClientHello, and a gRPC server without TLS speaks first. A connection
// alone proves nothing, because a load balancer accepts one for a dead site too.
func (r *remote) Knock(ctx context.Context) fact.Truth {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered := make(chan struct{})
	hear := sync.OnceFunc(func() {
		close(answered)
		cancel()
	})
	conn, err := r.connect(handshaker{credentials.NewTLS(nil), func(_ context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
		name, _, _ := net.SplitHostPort(authority) // a proxy may route by it
		hello := &tls.Config{ServerName: cmp.Or(name, "localhost"), NextProtos: []string{"h2"}}
		_ = tls.Client(notingConn{conn, hear}, hello).HandshakeContext(ctx) // only the first byte matters
		return nil, nil, errKnocked
	}})
	if err != nil {
		return fact.Unknown
	}
	defer conn.Close()
	_, _ = pb.NewSitesClient(conn).Status(ctx, &pb.SiteStatusRequest{}, grpc.WaitForReady(true)) // it is never sent, and keeps gRPC connecting
	select {
	case <-answered:
		return fact.Yes
	default:
		return fact.No
	}
}

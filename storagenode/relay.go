package storagenode

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/internal/tunnel"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// tunnelsMax is how many connections a member relays at a time.
	tunnelsMax        = 64
	tunnelDialTimeout = time.Second
)

// relay serves storagepb.RelayServer.
type relay struct {
	storagepb.UnimplementedRelayServer
	server *Server
	open   chan struct{} // one element for each tunnel
}

// Tunnel serves storagepb.RelayServer.
func (r *relay) Tunnel(stream grpc.BidiStreamingServer[storagepb.TunnelBytes, storagepb.TunnelBytes]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	select {
	case r.open <- struct{}{}:
		defer func() { <-r.open }()
	default:
		return rpcerr.New(storagepb.Code_CODE_OVERLOADED, "member %s relays %d connections already, which is its limit", r.server.replica.ID(), tunnelsMax)
	}
	ctx, cancel := context.WithTimeout(stream.Context(), tunnelDialTimeout)
	defer cancel()
	conn, err := r.server.replica.Transport().DialMember(ctx, first.Member)
	if err != nil {
		return asStatus(err)
	}
	r.server.metrics.relayed.Inc()
	defer r.server.metrics.relayed.Dec()
	defer context.AfterFunc(stream.Context(), func() { conn.Close() })() // Join may be blocked on conn alone
	tunnel.Join(r.server.stopped, stream, conn)
	return nil
}

// Package tunnel carries a connection's bytes over a stream of the Relay service.
package tunnel

import (
	"bytes"
	"context"
	"net"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const chunkBytes = 32 << 10

// Stream is either end of a call of Tunnel.
type Stream interface {
	Send(*storagepb.TunnelBytes) error
	Recv() (*storagepb.TunnelBytes, error)
}

// Join copies in both directions until one of them fails or ctx ends, and closes conn. The caller must then end the stream.
func Join(ctx context.Context, s Stream, conn net.Conn) {
	defer conn.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	go func() {
		defer end()
		for chunk := make([]byte, chunkBytes); ; {
			n, err := conn.Read(chunk)
			if n > 0 && s.Send(&storagepb.TunnelBytes{Data: bytes.Clone(chunk[:n])}) != nil || err != nil {
				return
			}
		}
	}()
	go func() {
		defer end()
		for {
			m, err := s.Recv()
			if err == nil {
				_, err = conn.Write(m.Data)
			}
			if err != nil {
				return
			}
		}
	}()
	<-ctx.Done()
}

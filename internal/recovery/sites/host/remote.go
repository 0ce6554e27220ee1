package host

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/record"
)

// windowBytes is the flow control window between sites. It carries 1.3 million records a second at 100 ms.
const windowBytes = 16 << 20

// remote is a sites.Source over gRPC. Records have a connection of their own, so that no status waits behind them.
type remote struct {
	asking, reading pb.SitesClient
	streams         atomic.Int32 // calls of Read that the other side has begun to answer
	received        atomic.Pointer[time.Time]
}

// dial connects at the first call. certificate is nil without TLS.
func (s *Site) dial(address string, certificate *identity.Source, role identity.Role) (r *remote, err error) {
	transport := insecure.NewCredentials()
	if certificate != nil {
		transport = certificate.Client(identity.Identity{Cluster: certificate.Self().Cluster, Role: role})
	}
	r = new(remote)
	r.received.Store(new(time.Time))
	if r.asking, err = s.connect(address, transport); err == nil {
		r.reading, err = s.connect(address, noting{transport, r})
	}
	return r, err
}

// noting tells a remote of the bytes that arrive on its connection.
type noting struct {
	credentials.TransportCredentials
	r *remote
}

func (n noting) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return n.TransportCredentials.ClientHandshake(ctx, authority, notingConn{c, n.r})
}

func (n noting) Clone() credentials.TransportCredentials {
	return noting{n.TransportCredentials.Clone(), n.r}
}

type notingConn struct {
	net.Conn
	r *remote
}

// Read counts no bytes outside of a stream: those may be a proxy's own.
func (c notingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && c.r.streams.Load() > 0 {
		c.r.received.Store(new(time.Now()))
	}
	return n, err
}

// Received returns when the last bytes of a Read have arrived.
func (r *remote) Received() time.Time { return *r.received.Load() }

func (s *Site) connect(address string, transport credentials.TransportCredentials) (pb.SitesClient, error) {
	conn, err := grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(2 * windowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second}, MinConnectTimeout: 3 * time.Second,
		}),
	}, s.options.Client.Dial...)...)
	if err != nil {
		return nil, err
	}
	s.conns = append(s.conns, conn)
	return pb.NewSitesClient(conn), nil
}

// Status waits for the connection, so that a pause between two attempts does not pass for silence.
func (r *remote) Status(ctx context.Context) (*pb.SiteStatus, error) {
	return r.asking.Status(ctx, &pb.SiteStatusRequest{}, grpc.WaitForReady(true))
}

func (r *remote) Read(ctx context.Context, after uint64, name lineage.Name, yield func([]record.Record) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := r.reading.Read(ctx, &pb.SiteReadRequest{After: after, History: string(name)})
	if err != nil {
		return err
	}
	if header, _ := stream.Header(); header != nil { // Recv has the error
		r.streams.Add(1)
		defer r.streams.Add(-1)
	}
	for err == nil {
		var m *pb.SiteRecords
		if m, err = stream.Recv(); err == nil && len(m.Data) > 0 {
			err = unpack(m, yield)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func unpack(m *pb.SiteRecords, yield func([]record.Record) error) error {
	if crc32.Checksum(m.Data, record.Castagnoli) != m.Crc {
		return fmt.Errorf("records from another site: %w: wrong checksum", record.ErrCorrupt)
	}
	rs, err := record.View(m.Data)
	if err != nil {
		return err
	}
	return yield(rs)
}

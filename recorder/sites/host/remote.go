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

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// windowBytes is the flow control window between sites. It carries 1.3 million records a second at 100 ms.
const windowBytes = 16 << 20

// remote is a sites.Source over gRPC. Records have a connection of their own, so that no status waits behind them.
type remote struct {
	address         string
	options         []grpc.DialOption
	asking, reading pb.SitesClient
	streams         atomic.Int32 // calls of Read that the other side has begun to answer
	received        atomic.Pointer[time.Time]
}

// transportTo returns the credentials for servers with a role. certificate is nil without TLS.
func transportTo(role identity.Role, certificate *identity.Source) credentials.TransportCredentials {
	if certificate == nil {
		return insecure.NewCredentials()
	}
	return certificate.Client(identity.Identity{Cluster: certificate.Self().Cluster, Role: role})
}

// dial connects at the first call.
func (s *Site) dial(address string, transport credentials.TransportCredentials) (*remote, error) {
	r := &remote{address: address, options: s.options.Client.Dial}
	r.received.Store(new(time.Time))
	asking, err := r.connect(transport)
	if err != nil {
		return nil, err
	}
	reading, err := r.connect(handshaker{transport, func(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
		return transport.ClientHandshake(ctx, authority, notingConn{conn, r.noteBytes})
	}})
	if err != nil {
		return nil, errors.Join(err, asking.Close())
	}
	s.conns = append(s.conns, asking, reading)
	r.asking, r.reading = pb.NewSitesClient(asking), pb.NewSitesClient(reading)
	return r, nil
}

// handshaker replaces the handshake of a client's credentials.
type handshaker struct {
	credentials.TransportCredentials
	handshake func(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error)
}

func (h handshaker) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return h.handshake(ctx, authority, conn)
}

func (h handshaker) Clone() credentials.TransportCredentials {
	return handshaker{h.TransportCredentials.Clone(), h.handshake}
}

// notingConn calls arrived whenever it has read bytes.
type notingConn struct {
	net.Conn
	arrived func()
}

func (c notingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.arrived()
	}
	return n, err
}

// noteBytes counts no bytes outside of a stream: those may be a proxy's own.
func (r *remote) noteBytes() {
	if r.streams.Load() > 0 {
		r.received.Store(new(time.Now()))
	}
}

// Received returns when the last bytes of a Read have arrived.
func (r *remote) Received() time.Time { return *r.received.Load() }

func (r *remote) connect(transport credentials.TransportCredentials) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+r.address, append([]grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(2 * windowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second}, MinConnectTimeout: 3 * time.Second,
		}),
	}, r.options...)...)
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

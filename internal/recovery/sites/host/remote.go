package host

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/record"
)

// windowBytes is the flow control window between sites. It carries 1.3 million records a second at 100 ms.
const windowBytes = 16 << 20

// remote is a sites.Source over gRPC.
type remote struct {
	conn  *grpc.ClientConn
	sites pb.SitesClient
}

// dial connects at the first call. certificate is nil without TLS.
func (s *Site) dial(address string, certificate *identity.Source, role identity.Role) (*remote, error) {
	transport := insecure.NewCredentials()
	if certificate != nil {
		transport = certificate.Client(identity.Identity{Cluster: certificate.Self().Cluster, Role: role})
	}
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
	r := &remote{conn, pb.NewSitesClient(conn)}
	s.remotes = append(s.remotes, r)
	return r, nil
}

// Status waits for the connection, so that a pause between two attempts does not pass for silence.
func (r *remote) Status(ctx context.Context) (*pb.SiteStatus, error) {
	return r.sites.Status(ctx, &pb.SiteStatusRequest{}, grpc.WaitForReady(true))
}

func (r *remote) Read(ctx context.Context, after uint64, name lineage.Name, yield func([]record.Record) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := r.sites.Read(ctx, &pb.SiteReadRequest{After: after, History: string(name)})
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

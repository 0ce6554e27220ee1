// Package pairhost runs package pairing in a real process, for an exchange or an engine's writer: gRPC, files and metrics.
package pairhost

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/lease"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/detour"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The default and the limits of Config.TakeoverAfter.
const (
	TakeoverDefault = 600 * time.Millisecond
	TakeoverMin     = 100 * time.Millisecond
	TakeoverMax     = time.Minute
)

// Config has the fields of pair.Config, which explains those without a comment.
type Config struct {
	Cluster       string
	Partner       string
	TLS           *identity.Source
	Dial          []grpc.DialOption
	TakeoverAfter time.Duration
	Displace      bool
	Log           *slog.Logger
	// Services are the health services that say whether the partner is active. The first one that it knows counts.
	Services []string
}

// Member is one process of a pair. It is a pb.PairServer, a pb.TakeoverServer, a storagepb.RelayServer and a prometheus.Collector.
type Member struct {
	pb.UnimplementedPairServer
	pb.UnimplementedTakeoverServer
	storagepb.UnimplementedRelayServer
	Driver *pairing.Driver
	Detour detour.Switch // for the options of all storage clients of the Site
	Lease  lease.Lease
	Conn   *grpc.ClientConn // to the partner; the caller closes it

	config Config
	names  *hosts.Book   // caches the partner's address in case DNS fails
	ended  chan struct{} // closed by End
	ending sync.Once
}

// New returns a member, which answers Heartbeat at once.
func New(c Config, site pairing.Site) (_ *Member, err error) {
	c.TakeoverAfter = cmp.Or(c.TakeoverAfter, TakeoverDefault)
	if c.TakeoverAfter < TakeoverMin || c.TakeoverAfter > TakeoverMax {
		return nil, fmt.Errorf("%w: TakeoverAfter: %v: use %v to %v", recorder.ErrConfig, c.TakeoverAfter, TakeoverMin, TakeoverMax)
	}
	m := &Member{config: c, names: hosts.New(nil, nil), ended: make(chan struct{})}
	m.names.Watch([]string{c.Partner})
	if m.Conn, err = m.Dial(); err != nil {
		return nil, fmt.Errorf("%w: Partner: %w", recorder.ErrConfig, err)
	}
	m.Driver = pairing.New(pairing.Config{
		Cluster: c.Cluster, Address: c.Partner, TakeoverAfter: c.TakeoverAfter, Displace: c.Displace, Knows: feature.Known,
		Log: cmp.Or(c.Log, slog.New(slog.DiscardHandler)), Site: site, Lease: &m.Lease, Detour: &m.Detour,
		Partner: &link{heartbeats{partner: pb.NewPairClient(m.Conn)}, grpc_health_v1.NewHealthClient(m.Conn), c.Services},
	})
	return m, nil
}

// Dial returns a new connection to the partner.
func (m *Member) Dial() (*grpc.ClientConn, error) {
	c := &m.config
	transport := insecure.NewCredentials()
	if c.TLS != nil {
		transport = c.TLS.Client(identity.Identity{Cluster: c.Cluster, Role: identity.Exchange})
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(transport), grpc.WithContextDialer(m.names.Dial), grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: c.TakeoverAfter}, MinConnectTimeout: c.TakeoverAfter,
	})}
	// The name is looked up for each connection: gRPC's own resolver would use the address of a
	// pod for half a minute after another one has taken its name.
	return grpc.NewClient("passthrough:///"+c.Partner, append(options, c.Dial...)...)
}

// Run is pairing.Driver.Run.
func (m *Member) Run(ctx context.Context) error {
	running, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the driver hands over after ctx has ended
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	background.Go(func() { m.names.Run(running) })
	return m.Driver.Run(ctx)
}

// Leased returns c for a writer that follows the pair's rules.
func (m *Member) Leased(c recorder.Config, yield pairing.Yield) recorder.Config {
	c.MayDisplace, c.OnFence, c.PartnerLevel = m.Driver.MayDisplace, m.Driver.OnFence, m.Driver.PartnerLevel
	c.Lease, c.Yield, c.Leave = &m.Lease, yield, func(uint64) { m.Driver.Leave() }
	return c
}

// End ends the partner's streams of heartbeats.
func (m *Member) End() { m.ending.Do(func() { close(m.ended) }) }

// Handover serves pb.PairServer.
func (m *Member) Handover(ctx context.Context, _ *pb.HandoverRequest) (*pb.HandoverResponse, error) {
	return m.Driver.Handover(ctx)
}

// AcceptLoss serves pb.TakeoverServer.
func (m *Member) AcceptLoss(ctx context.Context, _ *pb.AcceptLossRequest) (*pb.AcceptLossResponse, error) {
	return m.Driver.AcceptLoss(ctx)
}

// Tunnel serves storagepb.RelayServer, for an active partner that is cut off from storage.
func (m *Member) Tunnel(stream storagepb.Relay_TunnelServer) error {
	standby, standsBy := m.Driver.Status().Standby.(interface{ Client() *client.Client })
	if !standsBy {
		return status.Error(codes.Unavailable, "only a standby relays its partner's connections")
	}
	return standby.Client().Tunnel(stream)
}

// PartnerIn returns the partner's address in the value of --partner, which may have this machine's too.
func PartnerIn(flag string) (string, error) {
	addresses := strings.Split(flag, ",")
	if self, err := os.Hostname(); err == nil && len(addresses) > 1 {
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return strings.HasPrefix(a, self+".") || strings.HasPrefix(a, self+":") })
	}
	if len(addresses) != 1 {
		return "", fmt.Errorf("%q: give one address, or two of which one begins with this machine's name", flag)
	}
	_, _, err := net.SplitHostPort(addresses[0])
	return addresses[0], err
}

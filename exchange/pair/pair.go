// Package pair runs one of the two exchanges of a cluster. The active exchange accepts requests. The standby follows
// it, and takes over when it falls silent.
//
// Both are never active at once, and a standby does not give up answered records that were undelivered for more than a second
// unless a person says so. Package recorder/pairrules has these rules and the reasons. Package recorder/succession/pairing
// drives them, and a Node connects that driver to gRPC and to package exchange.
package pair

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Limits of Config.TakeoverAfter. Below TakeoverMin, the standby would mistake an ordinary pause of the active process
// for a crash.
const (
	TakeoverMin = pairhost.TakeoverMin
	TakeoverMax = pairhost.TakeoverMax
)

// Host answers calls; *server.Server is one.
type Host interface {
	Start(server.Backend) error
	StandBy(server.Backend) error
}

// Config says how a Node runs.
type Config struct {
	Cluster string
	// Partner is the address, host:port, of the other exchange.
	Partner string
	// TLS, if set, has the certificate that the two exchanges present to each other.
	TLS  *identity.Source
	Dial []grpc.DialOption // further options of the connection to the partner
	// TakeoverAfter is how long the active exchange must be silent before the standby takes over. It must be the same
	// on both. Default 600 ms.
	TakeoverAfter time.Duration
	// Displace lets the pair's first start fence a live exchange that is not of this pair. Otherwise it waits.
	Displace bool
	// Answered, if set, returns the last record that a client was told of without a durable answer, as server.Server.Answered
	// does. A standby then waits for no later record. Leave it nil if the program calls the exchange's Router itself.
	Answered func() uint64
	// OnActive, if set, is called whenever this exchange becomes active, and OnStandby whenever it becomes the standby.
	OnActive  func(*exchange.Exchange)
	OnStandby func(*exchange.Standby)
	Log       *slog.Logger // default: nothing is logged
}

// Node is one of the two exchanges.
type Node struct {
	recorderpb.UnimplementedPairServer
	recorderpb.UnimplementedTakeoverServer
	storagepb.UnimplementedRelayServer
	config      Config
	member      *pairhost.Member
	driver      *pairing.Driver                 // the member's
	host        Host                            // set by Run
	base        atomic.Pointer[exchange.Config] // set by Run, without Lease and Yield
	checkpoints atomic.Pointer[checkpoint.Dir]  // nil before Run
	warm        *exchange.Standby               // see RunFrom; nil once it is used
}

// New returns a node, which answers Heartbeat at once. Call Run once, and Close after it.
func New(c Config) (*Node, error) {
	n := &Node{config: c}
	n.base.Store(new(exchange.Config))
	windows := []grpc.DialOption{grpc.WithStaticStreamWindowSize(server.WindowBytes), grpc.WithStaticConnWindowSize(server.WindowBytes)}
	member, err := pairhost.New(pairhost.Config{
		Cluster: c.Cluster, Partner: c.Partner, TLS: c.TLS, Dial: append(windows, c.Dial...), TakeoverAfter: c.TakeoverAfter,
		Displace: c.Displace, Log: c.Log, Services: []string{server.ActiveService},
	}, site{n, func() *recorder.Config { return &n.base.Load().Config }})
	if err != nil {
		return nil, err
	}
	n.member, n.driver = member, member.Driver
	return n, nil
}

// Partner returns the connection to the other exchange.
func (n *Node) Partner() grpc.ClientConnInterface { return n.member.Conn }

// Undelivered is exchange.Exchange.Undelivered for the exchange that was active when Run ended. Call it after Run.
func (n *Node) Undelivered() error { return n.driver.Undelivered() }

// Close ends the connection to the partner.
func (n *Node) Close() error { return n.member.Conn.Close() }

// Run runs the exchange on host until ctx ends or a fatal error. It sets Lease, Yield, Leave, FetchCheckpoint,
// MayDisplace, OnFence and PartnerLevel of c.
func (n *Node) Run(ctx context.Context, c exchange.Config, host Host) error {
	defer n.End()
	return n.RunFrom(ctx, c, host, nil)
}

// RunFrom is Run for a site that can become a replica: Replica and RunFrom may follow it, until End. It continues from a
// standby of Replica, unless that is nil, and closes it.
func (n *Node) RunFrom(ctx context.Context, c exchange.Config, host Host, warm *exchange.Standby) (err error) {
	n.warm = warm
	defer func() {
		if unused := n.takeWarm(); unused != nil {
			err = errors.Join(err, unused.Close())
		}
	}()
	if err := n.configure(c); err != nil {
		return err
	}
	if err := NotePaired(c.OutboxDir); err != nil {
		return err
	}
	n.host = host
	return n.member.Run(ctx)
}

// Replica is exchange.Follow for a site that is a replica. Neither exchange takes over there, and they share checkpoints.
func (n *Node) Replica(ctx context.Context, c exchange.Config) (*exchange.Standby, error) {
	if err := n.configure(c); err != nil {
		return nil, err
	}
	return exchange.Follow(ctx, n.leased(nil))
}

// Rest tells the partner that this exchange has no role. Call it when RunFrom has returned, unless the process stops.
func (n *Node) Rest() { n.driver.Rest() }

// End ends the partner's streams of heartbeats.
func (n *Node) End() { n.member.End() }

func (n *Node) configure(c exchange.Config) error {
	c.FetchCheckpoint, c.Client.Detour = n.fetch, &n.member.Detour
	n.base.Store(&c)
	n.checkpoints.Store(new(exchange.CheckpointDir(c)))
	return pairhost.CheckMovable(c.OutboxDir)
}

// useShards makes later starts begin with a newer shard map, which may have new instruments and members.
func (n *Node) useShards(m *client.Map) {
	c := *n.base.Load()
	c.Shards = m
	n.base.Store(&c)
}

func (n *Node) takeWarm() (warm *exchange.Standby) {
	warm, n.warm = n.warm, nil
	return warm
}

// Handover makes the standby take over, if it is ready.
func (n *Node) Handover(ctx context.Context, _ *recorderpb.HandoverRequest) (*recorderpb.HandoverResponse, error) {
	return n.driver.Handover(ctx)
}

// AcceptLoss makes this standby take over without the records that it waits for.
func (n *Node) AcceptLoss(ctx context.Context, _ *recorderpb.AcceptLossRequest) (*recorderpb.AcceptLossResponse, error) {
	return n.driver.AcceptLoss(ctx)
}

// Stoppable returns an error if stopping this process now would lose records or interrupt trading. It waits for storage
// and the standby until ctx ends. If alone is set, the partner is known not to exist, and is not waited for.
func (n *Node) Stoppable(ctx context.Context, alone bool) error {
	return n.driver.Stoppable(ctx, alone)
}

// Heartbeat answers the partner with this exchange's role. A standby that answers an active partner promises
// not to take over for TakeoverAfter.
func (n *Node) Heartbeat(ctx context.Context, r *recorderpb.HeartbeatRequest) (*recorderpb.HeartbeatResponse, error) {
	return n.member.Heartbeat(ctx, r)
}

// Heartbeats answers each request of the stream as Heartbeat does, until Run has returned.
func (n *Node) Heartbeats(stream recorderpb.Pair_HeartbeatsServer) error {
	return n.member.Heartbeats(stream)
}

// Tunnel relays a connection to storage for an active partner that is cut off from it.
func (n *Node) Tunnel(stream storagepb.Relay_TunnelServer) error { return n.member.Tunnel(stream) }

// Describe implements prometheus.Collector.
func (n *Node) Describe(ch chan<- *prometheus.Desc) { n.member.Describe(ch) }

// Collect implements prometheus.Collector.
func (n *Node) Collect(ch chan<- prometheus.Metric) { n.member.Collect(ch) }

// DescribeRole adds the pair's state to the answer of Control.Role.
func (n *Node) DescribeRole(r *pairhost.Role) { n.member.DescribeRole(r) }

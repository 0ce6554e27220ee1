package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/member"
	"github.com/countinghouse/countinghouse/version"
)

// node turns a command line into the starts of a member.
type node struct {
	cfg Config
	log *slog.Logger
}

// Run runs a node until ctx is done or the node cannot continue. Errors name the remedy.
//
// After a disk failure, Run returns without closing anything, because closing would wait
// for the disk. The process should then end.
func Run(ctx context.Context, c Config) error {
	if c.log == nil {
		c.log = os.Stderr
	}
	if c.ready == nil {
		c.ready = io.Discard
	}
	log, err := c.Log.Logger(c.log)
	if err != nil {
		return err
	}
	if err := c.Validate(); err != nil {
		return fmt.Errorf("%w: %w", program.ErrUsage, err)
	}
	c.Insecure = c.Insecure || c.isOfEarlierOperator()
	if err := program.Insecure(c.Insecure).Check("listen", c.Listen, c.TLSDir); err != nil {
		return err
	}
	n := &node{cfg: c, log: log.With("member", c.ID)}
	return member.Run(ctx, member.Config{ID: c.ID, Log: n.log, StopGrace: c.StopGrace, Prepare: n.prepare})
}

// prepare opens the port and the certificates. A later start takes the same port.
func (n *node) prepare() (s member.Start, err error) {
	l, err := program.Listen("listen", n.cfg.Listen)
	if err != nil {
		return s, err
	}
	if host, port, _ := net.SplitHostPort(n.cfg.Listen); port == "0" {
		_, port, _ = net.SplitHostPort(l.Addr().String())
		n.cfg.Listen = net.JoinHostPort(host, port)
	}
	address := cmp.Or(n.cfg.Advertise, l.Addr().String())
	tls, err := n.cfg.certificates(n.log)
	if err == nil {
		s.Replica, err = n.cfg.replicaConfig(address)
	}
	if err != nil {
		l.Close()
		return s, err
	}
	if tls != nil {
		s.Replica.Transport.DialOptions = append(s.Replica.Transport.DialOptions, grpc.WithTransportCredentials(tls.Client(n.cfg.identity())))
	}
	s.Listener, s.Server = program.Insecure(n.cfg.Insecure).Guard(l, n.cfg.TLSDir, n.cfg.users, n.log), n.cfg.serverOptions()
	s.Server.Version, s.Server.TLS = version.String(), tls
	s.Beside = func(server *storagenode.Server) (func(), error) { return n.beside(server, tls, address) }
	return s, nil
}

// beside serves the metrics, and reloads the certificates when they change. After the first start it prints the ready line.
func (n *node) beside(server *storagenode.Server, tls *identity.Source, address string) (stop func(), err error) {
	stopMetrics, err := n.serveMetrics(server, tls)
	if err != nil {
		return nil, err
	}
	ctx, unfollow := context.WithCancel(context.Background())
	if tls != nil {
		go tls.Run(ctx)
	}
	fmt.Fprintf(n.cfg.ready, "storagenode %s of shard %s in cluster %s listens on %s\n", n.cfg.ID, n.cfg.Shard, n.cfg.Cluster, address)
	n.cfg.ready = io.Discard
	return func() {
		unfollow()
		stopMetrics()
	}, nil
}

func (n *node) serveMetrics(server *storagenode.Server, tls *identity.Source) (stop func(), err error) {
	if n.cfg.MetricsListen == "" {
		return func() {}, nil
	}
	l, err := program.Listen("metrics-listen", n.cfg.MetricsListen)
	if err != nil {
		return nil, err
	}
	registry := program.Registry()
	registry.MustRegister(server)
	if tls != nil {
		registry.MustRegister(tls)
	}
	metrics := program.Probes{Metrics: program.Handler(registry), Alive: server.Health(""), Ready: server.Health(storagenode.ReadyService)}.Serve(l, n.log)
	return func() {
		metrics.Close()
		l.Close()
	}, nil
}

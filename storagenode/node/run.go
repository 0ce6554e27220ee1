package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/version"
)

// node holds everything that Run has started.
type node struct {
	cfg      Config
	log      *slog.Logger
	listener net.Listener
	replica  *replica.Replica
	server   *storagenode.Server
	metrics  *http.Server
	probes   net.Listener     // of metrics
	tls      *identity.Source // nil: no TLS
	unfollow context.CancelFunc
	fatal    chan error    // receives at most one error
	reopen   chan struct{} // closed on replica.ErrReopen
	served   chan error    // receives the result of the server's Serve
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
	log, err := c.logger()
	if err != nil {
		return err
	}
	if err := c.Validate(); err != nil {
		return fmt.Errorf("%w: %w", program.ErrUsage, err)
	}
	for {
		n := &node{cfg: c, log: log.With("member", c.ID), fatal: make(chan error, 1), served: make(chan error, 1), reopen: make(chan struct{})}
		if again, err := n.run(ctx); err != nil || !again {
			return err
		}
		c.ready = io.Discard
		if host, port, _ := net.SplitHostPort(c.Listen); port == "0" {
			_, port, _ = net.SplitHostPort(n.listener.Addr().String())
			c.Listen = net.JoinHostPort(host, port)
		}
	}
}

// run reports whether a repair needs another start.
func (n *node) run(ctx context.Context) (again bool, err error) {
	if err := n.unlessFatal(n.start); err != nil {
		return false, err
	}
	select {
	case <-ctx.Done():
		return false, n.unlessFatal(n.stop)
	case <-n.reopen:
		return ctx.Err() == nil, n.unlessFatal(n.stop)
	case err := <-n.fatal:
		return false, n.ended(err)
	case err := <-n.served:
		return false, errors.Join(err, n.unlessFatal(n.stop))
	}
}

// unlessFatal runs do and returns its error. If the node fails meanwhile, it returns at
// once, because do may wait for a hung disk.
func (n *node) unlessFatal(do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case err := <-done:
		return err
	case err := <-n.fatal:
		return n.ended(err)
	}
}

func (n *node) ended(err error) error {
	return fmt.Errorf("member %s cannot continue: %w", n.cfg.ID, err)
}

// start opens the port before the data directory. The replica needs the address, and a
// second node on the same port must leave no trace.
func (n *node) start() error {
	l, err := program.Listen("listen", n.cfg.Listen)
	if err != nil {
		return err
	}
	n.listener = l
	if n.tls, err = n.cfg.certificates(n.log); err != nil {
		l.Close()
		return err
	}
	address := n.cfg.Advertise
	if address == "" {
		address = l.Addr().String()
	}
	rc, err := n.cfg.replicaConfig(address)
	if err != nil {
		l.Close()
		return err
	}
	rc.Logger, rc.OnFatal = n.log, n.onFatal
	if n.tls != nil {
		rc.Transport.DialOptions = append(rc.Transport.DialOptions, grpc.WithTransportCredentials(n.tls.Client(n.cfg.identity())))
	}
	if n.replica, err = replica.OpenOrRepair(rc); err != nil {
		l.Close()
		return err
	}
	options := n.cfg.serverOptions()
	options.Version, options.TLS = version.String(), n.tls
	n.server = storagenode.New(n.replica, options)
	if err := n.serveMetrics(); err != nil {
		l.Close()
		return errors.Join(err, n.replica.Close())
	}
	n.followCertificates()
	go func() { n.served <- n.server.Serve(l) }()
	fmt.Fprintf(n.cfg.ready, "storagenode %s of shard %s in cluster %s listens on %s\n", n.cfg.ID, n.cfg.Shard, n.cfg.Cluster, address)
	return nil
}

// followCertificates reloads the certificates when they change, until stop.
func (n *node) followCertificates() {
	var ctx context.Context
	ctx, n.unfollow = context.WithCancel(context.Background())
	if n.tls != nil {
		go n.tls.Run(ctx)
	}
}

func (n *node) onFatal(err error) {
	if errors.Is(err, replica.ErrReopen) {
		close(n.reopen)
		return
	}
	select {
	case n.fatal <- err:
	default:
	}
}

func (n *node) serveMetrics() error {
	if n.cfg.MetricsListen == "" {
		return nil
	}
	l, err := program.Listen("metrics-listen", n.cfg.MetricsListen)
	if err != nil {
		return err
	}
	n.probes = l
	registry := program.Registry()
	registry.MustRegister(n.server)
	if n.tls != nil {
		registry.MustRegister(n.tls)
	}
	n.metrics = program.Probes{Metrics: program.Handler(registry), Alive: n.server.Health(""), Ready: n.server.Health(storagenode.ReadyService)}.Serve(l, n.log)
	return nil
}

// stop transfers leadership, so that the shard does not have to wait for an election, and closes everything.
func (n *node) stop() error {
	if n.replica.IsLeader() && n.cfg.StopGrace > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), n.cfg.StopGrace)
		if id, err := n.replica.TransferLeadership(ctx, ""); err != nil {
			n.log.Info("leadership was not handed over", "reason", err)
		} else {
			n.log.Info("leadership handed over", "to", id)
		}
		cancel()
	}
	n.server.Stop()
	n.listener.Close() // Serve may not have taken it yet
	n.unfollow()
	if n.metrics != nil {
		n.metrics.Close()
		n.probes.Close()
	}
	err := n.replica.Close()
	n.log.Info("stopped")
	return err
}

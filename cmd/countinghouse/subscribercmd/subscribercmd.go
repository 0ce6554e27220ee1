// Package subscribercmd implements the command that delivers an exchange's records to the
// shards in a separate process.
package subscribercmd

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/launch"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/storagenode/detour"
)

// options holds the flags of the command subscriber.
type options struct {
	outbox, shards, cluster string
	tlsDir, metricsListen   string
	delivery                launch.Delivery
	log                     program.Log
}

// Command returns the command. Its errors contain their exit codes.
func Command() *cobra.Command {
	var f options
	cmd := &cobra.Command{
		Use:   "subscriber --outbox DIR --shards FILE",
		Short: "Deliver an exchange's records to the shards, in a separate process",
		Long: "Deliver an exchange's records to the shards, in a separate process.\n\n" +
			"The exchange runs beside it with --subscriber=external and shares the outbox's directory. Either may be\n" +
			"started first, and ended or killed at any time. Records are delivered once the exchange has fenced all\n" +
			"earlier writers, even while it is not running; until then this command waits, and logs why. The shard\n" +
			"map's file is waited for as well, and followed: a shard's members may change, its instruments may not.\n\n" +
			"Only one such process may run per outbox. A second one exits with code 1.",
		Args: program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.outbox, "outbox", "", "the exchange's outbox `directory`")
	flags.StringVar(&f.shards, "shards", "", "shard map `file` (YAML), which may change at any time")
	flags.StringVar(&f.cluster, "cluster", "", "name of the cluster; the shard map's must be the same")
	flags.StringVar(&f.tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of the exchange, which may change at any time")
	flags.StringVar(&f.metricsListen, "metrics-listen", "", "host:port to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)")
	for _, name := range []string{"outbox", "shards"} {
		cobra.CheckErr(cmd.MarkFlagRequired(name))
	}
	f.delivery.Bind(cmd)
	f.log.Bind(cmd.Flags())
	return cmd
}

// run delivers records until the command is interrupted. This is its normal end.
func (f *options) run(cmd *cobra.Command) error {
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	settings, err := f.delivery.Settings()
	if err != nil {
		return err
	}
	st := &status{waits: "waits for the shard map " + f.shards}
	if f.metricsListen != "" {
		l, err := program.Listen("metrics-listen", f.metricsListen)
		if err != nil {
			return err
		}
		h := st.probes().Serve(l, log)
		defer h.Close()
	}
	ctx := cmd.Context()
	shards := &mapfile.File{Path: f.shards, Cluster: f.cluster, Log: log}
	m, err := shards.Await(ctx, nil)
	if err != nil {
		return fmt.Errorf("%w: --shards: %w", program.ErrUsage, err)
	}
	if m == nil {
		return nil // interrupted
	}
	certificates, err := launch.Certificates(f.tlsDir, m.Cluster, log)
	if err != nil {
		return err
	}
	way := new(detour.Switch)
	c, err := client.New(m, client.Options{TLS: certificates, LookAhead: true, Dial: []grpc.DialOption{connlimit.Reserved()}, Detour: way})
	if err != nil {
		return fmt.Errorf("%w: --shards: %w", program.ErrUsage, err)
	}
	defer c.Close()
	p, err := subscriber.NewProcess(subscriber.ProcessConfig{
		OutboxDir: f.outbox, Client: c, Log: log,
		Options: settings, Detour: way,
	})
	if err != nil {
		return fmt.Errorf("%w: %w", program.ErrUsage, err)
	}
	st.begin(p)
	ctx, cancel := context.WithCancel(ctx)
	var beside sync.WaitGroup
	defer beside.Wait()
	defer cancel()
	beside.Go(func() { shards.Follow(ctx, c) })
	if certificates != nil {
		beside.Go(func() { certificates.Run(ctx) })
	}
	if err := p.Run(ctx); err != nil {
		return err
	}
	log.Info("stopped; undelivered records stay in the outbox")
	return nil
}

// status answers probes and metrics requests, even before the subscriber runs.
type status struct {
	mu       sync.Mutex
	process  *subscriber.Process
	waits    string // what the command waits for while process is nil
	registry *prometheus.Registry
}

func (s *status) probes() program.Probes {
	s.registry = program.Registry()
	return program.Probes{
		Metrics: program.Handler(s.registry),
		Ready:   http.HandlerFunc(s.ready),
	}
}

func (s *status) begin(p *subscriber.Process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.process = p
	if s.registry != nil {
		s.registry.MustRegister(p.Collector())
	}
}

// ready answers 200 while records are delivered, and 503 with the reason while the
// command waits.
func (s *status) ready(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	waits := s.waits
	if s.process != nil {
		waits = s.process.Waits()
	}
	s.mu.Unlock()
	if waits != "" {
		http.Error(w, waits, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "SERVING")
}

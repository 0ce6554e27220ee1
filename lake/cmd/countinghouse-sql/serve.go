package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/lake/flightserver"
	"github.com/countinghouse/countinghouse/lake/internal/selfcheck"
	"github.com/countinghouse/countinghouse/lake/pgserver"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/reach"
)

type serving struct {
	pgListen, flightListen string
	lookupListen           string
	metrics                reach.Metrics
	passwords, hostTLS     string
	insecure               bool
	users                  localuser.Users
	connections            int
	statementTimeout       time.Duration
}

func (s *serving) bind(cmd *cobra.Command) {
	s.metrics.Bind(cmd)
	fs := cmd.Flags()
	fs.StringVar(&s.pgListen, "pg-listen", "", "`host:port` to answer PostgreSQL clients on, instead of one query")
	fs.StringVar(&s.flightListen, "flight-listen", "", "`host:port` to answer Arrow Flight SQL clients on, for Python and large results")
	fs.StringVar(&s.lookupListen, "lookup-listen", "", "`host:port` or unix:PATH to answer the feed's servers on, whose lookups need trimmed records, imports or ended clusters")
	fs.StringVar(&s.passwords, "password-file", "", "`file` with names and passwords of clients without a certificate")
	fs.StringVar(&s.hostTLS, "host-tls-dir", "", "`directory` with tls.crt and tls.key that encrypt --pg-listen, in place of --tls-dir; may change at any time; needs --password-file")
	cmd.MarkFlagsMutuallyExclusive("host-tls-dir", "tls-dir")
	cmd.MarkFlagsMutuallyExclusive("host-tls-dir", "flight-listen")
	fs.BoolVar(&s.insecure, "insecure", false, "allow addresses beyond loopback without --tls-dir: nothing is encrypted, and without --password-file anybody can read all records")
	fs.Var(&s.users, localuser.Flag, "a `user` of this machine, by name or number, who needs no password without TLS, beside root and the server's own; may be repeated")
	fs.IntVar(&s.connections, "connections-max", 100, "`number` of clients that may be connected")
	fs.DurationVar(&s.statementTimeout, "statement-timeout", 5*time.Minute, "`time` after which a client's query ends, unless it asks for more")
}

func (s *serving) wanted() bool {
	return s.pgListen != "" || s.flightListen != "" || s.lookupListen != ""
}

func (s *serving) check() error {
	switch {
	case s.connections < 1:
		return fmt.Errorf("%w: --connections-max: %d: use at least 1", program.ErrUsage, s.connections)
	case s.statementTimeout <= 0:
		return fmt.Errorf("%w: --statement-timeout: %v: use more than 0, such as 5m", program.ErrUsage, s.statementTimeout)
	case s.hostTLS != "" && s.passwords == "":
		return fmt.Errorf("%w: --host-tls-dir: needs --password-file, or anybody could read all records", program.ErrUsage)
	case s.passwords == "":
		return nil
	}
	if err := access.CheckPasswords(s.passwords); err != nil {
		return fmt.Errorf("%w: --password-file: %w", program.ErrUsage, err)
	}
	return nil
}

// run serves until ctx ends.
func (s *serving) run(ctx context.Context, e *query.Engine, shards *reach.Shards, log *slog.Logger) error {
	rules := access.Rules{Passwords: s.passwords, Unencrypted: s.insecure, Users: s.users}
	if e.Clusters != nil {
		rules.Gate = e.Clusters
	}
	if shards.TLSDir != "" {
		source, err := identity.Open(shards.TLSDir, identity.Options{Logger: log})
		if err != nil {
			return fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
		}
		go source.Run(ctx)
		rules.TLS = source
		s.metrics.MustRegister(source)
	}
	if s.hostTLS != "" {
		host, err := keys.OpenShown(s.hostTLS, log)
		if err != nil {
			return fmt.Errorf("%w: --host-tls-dir: %w", program.ErrUsage, err)
		}
		rules.Host = host
	}
	checker := selfcheck.New(e)
	s.metrics.Ready = checker
	s.metrics.MustRegister(e.Collector(), checker.Collector())
	failed := make(chan error, 3)
	stopLookups, err := s.serveLookups(e, &rules, log, failed) // first: whoever has waited for SQL may look up at once
	if err != nil {
		return err
	}
	defer stopLookups()
	begin := func(flag, address string, server server) error {
		s.metrics.MustRegister(server.Collector())
		l, err := program.Listen(flag, address)
		if err != nil {
			return err
		}
		if err := rules.Check(l.Addr()); err != nil {
			l.Close()
			return fmt.Errorf("%w: --%s: %w (--tls-dir)", program.ErrUsage, flag, err)
		}
		log.Info("answering queries", "flag", "--"+flag, "address", l.Addr().String())
		go func() { failed <- server.Serve(l) }()
		return nil
	}
	if s.pgListen != "" {
		server, err := pgserver.New(e, pgserver.Config{Access: rules, ConnectionsMax: s.connections, StatementTimeout: s.statementTimeout, Log: log})
		if err != nil {
			return err
		}
		defer server.Close()
		if err := begin("pg-listen", s.pgListen, server); err != nil {
			return err
		}
	}
	if s.flightListen != "" {
		server, err := flightserver.New(e, flightserver.Config{Access: rules, StatementTimeout: s.statementTimeout, Log: log})
		if err != nil {
			return err
		}
		defer server.Close()
		if err := begin("flight-listen", s.flightListen, server); err != nil {
			return err
		}
	}
	stopMetrics, err := s.metrics.Serve(log) // start last: once the probes answer, the server counts as ready
	if err != nil {
		return err
	}
	defer stopMetrics()
	var warming sync.WaitGroup
	defer warming.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	warming.Go(func() {
		e.WarmUp(ctx)
		checker.Run(ctx)
	})
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	}
}

// server is implemented by both servers.
type server interface {
	Serve(l net.Listener) error
	Collector() prometheus.Collector
}

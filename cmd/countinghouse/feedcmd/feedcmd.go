// Package feedcmd is the command "countinghouse feed", which serves the common feed of several clusters.
package feedcmd

import (
	"context"
	"fmt"
	"log/slog"
	"net"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange/inquiry"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

type flags struct {
	clusters, tlsDir string
	lakeServer       string
	grantAll         bool
	listen           map[string]*string // by flag
	users            localuser.Users
	log              program.Log
}

// Command returns the command "feed".
func Command(format *output.Format) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "feed --clusters FILE",
		Short: "Serve one feed of the transactions of several clusters",
		Long: "Serve one feed of the transactions of several clusters, over gRPC and as server-sent events.\n\n" +
			"Each transaction names its cluster, and a consumer stores one position. The server keeps nothing, so several may run.",
		Example: "  countinghouse feed --clusters clusters.yaml --http-listen 127.0.0.1:7071",
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := f.log.Logger(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return f.run(cmd.Context(), log, output.New(*format, cmd.OutOrStdout(), cmd.ErrOrStderr()))
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.clusters, "clusters", "", "`file` (YAML) that lists the clusters, which may change at any time")
	fs.StringVar(&f.tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of the role reader; all callers then need a certificate of its cluster")
	fs.StringVar(&f.lakeServer, "lake-server", "", "`host:port` of the --lookup-listen of an SQL server with the same list: lookups ask it for what only a lake has")
	fs.BoolVar(&f.grantAll, "grant-all", false, "give all clusters to each caller that is no trader, not only those that accept its certificate")
	f.listen = map[string]*string{
		"listen":         fs.String("listen", "127.0.0.1:7070", "host:port for gRPC; port 0 takes a free one; without --tls-dir only loopback addresses"),
		"http-listen":    fs.String("http-listen", "", "the same for server-sent events (default: none)"),
		"metrics-listen": fs.String("metrics-listen", "", "host:port to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)"),
	}
	program.BindUsers(fs, &f.users)
	f.log.Bind(fs)
	cobra.CheckErr(cmd.MarkFlagRequired("clusters"))
	return cmd
}

func (f *flags) run(ctx context.Context, log *slog.Logger, p *output.Printer) (err error) {
	if err := f.check(); err != nil {
		return err
	}
	listeners := make(map[string]net.Listener)
	for flag, address := range f.listen {
		if *address == "" {
			continue
		}
		listeners[flag], err = program.Listen(flag, *address)
		if err != nil {
			return err
		}
		defer listeners[flag].Close()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	server, registry := sidecar.CommonFeed{GrantsAll: f.grantAll, Users: f.users, Log: log}, program.Registry()
	if f.tlsDir != "" {
		server.TLS, err = identity.Open(f.tlsDir, identity.Options{Logger: log})
		if err != nil {
			return fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
		}
		registry.MustRegister(server.TLS)
		go server.TLS.Run(ctx)
	}
	lake, err := feed.DialLake(f.lakeServer, f.clusters, server.TLS)
	if err != nil {
		return fmt.Errorf("%w: --lake-server: %w", program.ErrUsage, err)
	}
	defer lake.Close()
	server.Clusters, err = feed.OpenCommon(clusters.List{Path: f.clusters}, inquiry.Dial, lake, log)
	if err != nil {
		return fmt.Errorf("%w: --clusters: %w", program.ErrUsage, err)
	}
	defer server.Clusters.Close()
	registry.MustRegister(server.Clusters)
	if l := listeners["metrics-listen"]; l != nil {
		defer program.Probes{Metrics: program.Handler(registry), Ready: ready(registry)}.Serve(l, log).Close()
	}
	if err := f.printReady(p, listeners); err != nil {
		return err
	}
	return server.Serve(ctx, listeners["listen"], listeners["http-listen"])
}

func (f *flags) check() error {
	if *f.listen["listen"] == "" {
		return fmt.Errorf("%w: --listen: give host:port", program.ErrUsage)
	}
	for _, flag := range []string{"listen", "http-listen"} {
		if err := program.CheckEncrypted(flag, *f.listen[flag], f.tlsDir); err != nil {
			return err
		}
	}
	return nil
}

func (f *flags) printReady(p *output.Printer, listeners map[string]net.Listener) error {
	ready := map[string]string{"clusters": f.clusters, "grpc": listeners["listen"].Addr().String()}
	text := fmt.Sprintf("the feed of %s listens on %s", f.clusters, ready["grpc"])
	if l := listeners["http-listen"]; l != nil {
		ready["http"] = l.Addr().String()
		text += ", and for HTTP on " + ready["http"]
	}
	if l := listeners["metrics-listen"]; l != nil {
		ready["metrics"] = l.Addr().String()
	}
	if p.Format == output.JSON {
		return p.JSON(ready)
	}
	p.Line("%s", text)
	return nil
}

// Package command is the command line of a gateway.
package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/access"
	"github.com/countinghouse/countinghouse/exchange/connect"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/gateways/fix"
	"github.com/countinghouse/countinghouse/gateways/internal/certmetrics"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/gateways/web"
	"github.com/countinghouse/countinghouse/gateways/web/watch"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/storagenode/census"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
	"github.com/countinghouse/countinghouse/version"
)

type flags struct {
	exchanges              []string
	shards, lakeServer     string
	listen, metricsListen  string
	fixListen, fixSessions string
	publicMarket           bool
	tlsDir, keys           string
	shardsTLSDir, hostTLS  string
	stopGrace              time.Duration
	limits                 web.Limits
	users                  localuser.Users
	log                    program.Log
}

// New returns the command.
func New() *cobra.Command {
	f := &flags{}
	cmd := &cobra.Command{
		Use:   "gateway",
		Short: "Serve an exchange over HTTP: REST, gRPC-Web, Connect and gRPC on one port, and a page to watch it",
		Long: "Serves an exchange over HTTP: REST with JSON, gRPC-Web, Connect and gRPC on one port, and a page to watch it.\n" +
			"Trading bots find the API that the library ccxt knows for USD-margined futures. FIX 4.4 has a port of its own.\n\n" +
			"Its only state is FIX sessions. It may be restarted at any time, and several can run side by side. It calls\n" +
			"the exchange with its own certificate, so no client can do more than that certificate allows.",
		Version: version.String(),
		Args:    program.FlagsOnly,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), cmd) },
	}
	fs := cmd.Flags()
	fs.StringSliceVar(&f.exchanges, "exchange", nil, "host:port of the exchange, or of both, separated by a comma (required)")
	fs.StringVar(&f.shards, "shards", "", "file with the shard map, which may change at any time; without it there is no page")
	fs.StringVar(&f.listen, "listen", "127.0.0.1:8080", "host:port to serve on; port 0 takes a free one; without --tls-dir only loopback addresses")
	fs.StringVar(&f.lakeServer, "lake-server", "", feed.LakeServerUsage+" (default: none)")
	fs.StringVar(&f.fixListen, "fix-listen", "", "host:port to serve FIX 4.4 on, under the same rules as --listen; needs --shards (default: none)")
	fs.StringVar(&f.fixSessions, "fix-sessions", "fix-sessions", "directory for FIX sessions, so that they survive a restart; empty for none")
	fs.StringVar(&f.metricsListen, "metrics-listen", "", "host:port to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)")
	fs.StringVar(&f.tlsDir, "tls-dir", "", "directory with tls.crt, tls.key and ca.crt, which may change at any time; clients then need a certificate of the cluster (default: none, and no TLS)")
	fs.StringVar(&f.shardsTLSDir, "shards-tls-dir", "", "directory like that of --tls-dir with a certificate of the role reader, for --shards; a trader's may not read records (default: that of --tls-dir)")
	fs.StringVar(&f.hostTLS, "host-tls-dir", "", "directory with tls.crt and tls.key for the host names that browsers and bots use, of an authority that they trust; may change at any time; other names get the certificate of --tls-dir (default: none)")
	fs.StringVar(&f.keys, "keys", "", "file with the keys of people and bots without a certificate, which may change at any time; new-key generates its lines; without --tls-dir they only work for signed requests (default: none)")
	fs.BoolVar(&f.publicMarket, "public-market-data", false, "serve market data under /fapi and /ws without a key")
	fs.IntVar(&f.limits.ClientRate, "client-rate", 2000, "average requests per second per client")
	fs.IntVar(&f.limits.ClientCallsMax, "client-calls-max", 64, "concurrent calls per client; the same limit applies to its streams and to its open pages")
	fs.IntVar(&f.limits.ConnectionsMax, "http-connections-max", 1<<16, "open connections, as far as the limit of open files allows; a quarter of this number may come from one address")
	fs.DurationVar(&f.stopGrace, "stop-grace", time.Second, "how long shutdown waits for calls to finish")
	program.BindUsers(fs, &f.users)
	f.log.Bind(fs)
	cmd.AddCommand(newKey())
	return cmd
}

// newKey returns the command that generates a key and its line for --keys.
func newKey() *cobra.Command {
	var account uint64
	cmd := &cobra.Command{
		Use:   "new-key NAME ROLE >>FILE",
		Short: "Make a key, and a line for the file of --keys",
		Long: "Generates a key for a person or a bot and prints it on standard error. The line for the --keys file goes\n" +
			"to standard output. The key cannot be derived from the line. ROLE is reader, operator, trader or\n" +
			"trader/<participant>. No key allows more than the gateway's own certificate does.\n\n" +
			"With --account it makes an API key and a secret, with which futures clients sign requests for that account.",
		Example: "  gateway new-key alices-bot trader/alice >>keys.txt\n  gateway new-key alices-futures-bot trader/alice --account 1000 >>keys.txt",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, line, err := web.NewKey(args[0], args[1])
			secret := ""
			if cmd.Flags().Changed("account") {
				key, secret, line, err = web.NewSigningKey(args[0], args[1], account)
			}
			if err != nil {
				return fmt.Errorf("%w: %w", program.ErrUsage, err)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "the key of %s, which is not kept anywhere: %s\n", args[0], key)
			if secret != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "its secret: %s\n", secret)
			}
			fmt.Fprintln(cmd.OutOrStdout(), line)
			return nil
		},
	}
	cmd.Flags().Uint64Var(&account, "account", 0, "account for which the key signs requests of futures clients")
	return cmd
}

func (f *flags) run(ctx context.Context, cmd *cobra.Command) error {
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	go wallclock.Watch(ctx, log)
	f.limits.AddressConnectionsMax = max(f.limits.ConnectionsMax/4, 1)
	if f.stopGrace < 0 {
		return fmt.Errorf("%w: --stop-grace: %v is negative", program.ErrUsage, f.stopGrace)
	}
	if len(f.exchanges) == 0 {
		return fmt.Errorf("%w: --exchange: is required: give the exchange's host:port", program.ErrUsage)
	}
	for _, address := range f.exchanges {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return fmt.Errorf("%w: --exchange: %w", program.ErrUsage, err)
		}
	}
	source, err := f.certificates(log)
	if err != nil {
		return err
	}
	if f.fixListen != "" && f.shards == "" {
		return fmt.Errorf("%w: --fix-listen: execution reports are made from the records of the shards: give --shards", program.ErrUsage)
	}
	if f.lakeServer != "" && f.shards == "" {
		return fmt.Errorf("%w: --lake-server: lookups search the shards first: give --shards", program.ErrUsage)
	}
	running, end := context.WithCancel(ctx)
	defer end()
	if source != nil {
		go source.Run(running)
	}
	l, err := program.Listen("listen", f.listen)
	if err != nil {
		return err
	}
	defer l.Close()
	options := web.Options{Access: web.Access{Methods: access.Methods, TLS: source, PublicMarket: f.publicMarket}, Limits: f.limits, Log: log}
	if f.keys != "" {
		cluster := "local" // the cluster's name only matters with certificates
		if source != nil {
			cluster = source.Self().Cluster
		}
		if options.Access.Keys, err = web.OpenKeys(f.keys, cluster, log); err != nil {
			return fmt.Errorf("%w: --keys: %w", program.ErrUsage, err)
		}
	}
	if f.hostTLS != "" {
		if source == nil {
			return fmt.Errorf("%w: --host-tls-dir: without --tls-dir there is no TLS: give both", program.ErrUsage)
		}
		if options.Access.Host, err = web.OpenHostCertificate(f.hostTLS, log); err != nil {
			return fmt.Errorf("%w: --host-tls-dir: %w", program.ErrUsage, err)
		}
	}
	conn, err := connect.Dial(running, f.exchanges, source)
	if err != nil {
		return err
	}
	defer conn.Close()
	options.Exchange = conn
	if f.shards != "" {
		stop, err := f.readShards(running, &options)
		if err != nil {
			return err
		}
		defer stop()
	}
	return f.serve(running, cmd, options, l)
}

func (f *flags) serve(ctx context.Context, cmd *cobra.Command, o web.Options, l net.Listener) error {
	var fixes *fix.Server
	if f.fixListen != "" {
		var err error
		fixes, err = fix.New(fix.Options{Exchange: o.Exchange, Storage: o.Storage, Lake: o.Lake, Tapes: o.Tapes, Access: o.Access.FIX(), Sessions: f.fixSessions, Rate: f.limits.ClientRate, Log: o.Log})
		if err != nil {
			return fmt.Errorf("%w: --fix-listen: %w", program.ErrUsage, err)
		}
		o.Collectors = append(o.Collectors, fixes.Collectors()...)
	}
	s, err := web.New(o)
	if err != nil {
		return program.FlagError(err, "ConnectionsMax", "--http-connections-max", "ClientCallsMax", "--client-calls-max", "ClientRate", "--client-rate")
	}
	if fixes != nil {
		stop, err := f.serveFIX(cmd, o.Log, fixes, s)
		if err != nil {
			return err
		}
		defer stop()
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(f.guard(l, o.Log)) }()
	if f.metricsListen != "" { // only now, because the probes report the gateway as ready
		m, err := program.Listen("metrics-listen", f.metricsListen)
		if err != nil {
			s.Stop(0)
			return errors.Join(err, <-served)
		}
		defer program.Probes{Metrics: s.Metrics()}.Serve(m, o.Log).Close()
	}
	scheme := "http"
	if o.Access.TLS != nil {
		scheme = "https"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "gateway to %s on %s://%s/\n", strings.Join(f.exchanges, " and "), scheme, l.Addr())
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	s.Stop(f.stopGrace)
	return <-served
}

// guard keeps the machine's other users out, unless callers need a certificate or a key.
func (f *flags) guard(l net.Listener, log *slog.Logger) net.Listener {
	if f.tlsDir != "" {
		return l
	}
	return f.users.Only(l, log)
}

// serveFIX accepts FIX clients. It returns a function that logs them out.
func (f *flags) serveFIX(cmd *cobra.Command, log *slog.Logger, s *fix.Server, beside *web.Server) (stop func(), err error) {
	l, err := program.Listen("fix-listen", f.fixListen)
	if err != nil {
		return nil, err
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := s.Serve(beside.Bound(f.guard(l, log))); err != nil {
			log.Error("no more FIX clients can connect", "error", err)
		}
	}()
	fmt.Fprintf(cmd.OutOrStdout(), "FIX 4.4 on %s, as %s\n", l.Addr(), fix.CompID)
	return func() {
		_ = l.Close() // makes Serve return
		s.Stop(f.stopGrace)
		<-served
	}, nil
}

// certificates opens --tls-dir. It returns nil if the flag is not set.
func (f *flags) certificates(log *slog.Logger) (*identity.Source, error) {
	if f.tlsDir == "" {
		if f.listen == "" { // to net.Listen, that means all addresses
			return nil, fmt.Errorf("%w: --listen: give host:port", program.ErrUsage)
		}
		return nil, cmp.Or(program.CheckEncrypted("listen", f.listen, f.tlsDir), program.CheckEncrypted("fix-listen", f.fixListen, f.tlsDir))
	}
	source, err := identity.Open(f.tlsDir, identity.Options{Logger: log, Accept: func(id identity.Identity) error {
		switch id.Role {
		case identity.Reader, identity.Operator, identity.Trader:
			return nil
		}
		return fmt.Errorf("%s: use a certificate of the role reader, operator or trader", id)
	}})
	if err != nil {
		return nil, fmt.Errorf("%w: --tls-dir: %w", program.ErrUsage, err)
	}
	return source, nil
}

// reader returns the certificate for the shards, nil for none.
func (f *flags) reader(ctx context.Context, o *web.Options) (*identity.Source, error) {
	if f.shardsTLSDir == "" {
		if o.Access.TLS != nil && o.Access.TLS.Self().Role == identity.Trader {
			return nil, fmt.Errorf("%w: --shards: a trader's certificate may not read records: give one of the role reader with --shards-tls-dir, or leave the flag out", program.ErrUsage)
		}
		return o.Access.TLS, nil
	}
	source, err := identity.Open(f.shardsTLSDir, identity.Options{Logger: o.Log, Accept: func(id identity.Identity) error {
		if id.Role != identity.Reader {
			return fmt.Errorf("%s: use a certificate of the role reader", id)
		}
		return nil
	}})
	if err != nil {
		return nil, fmt.Errorf("%w: --shards-tls-dir: %w", program.ErrUsage, err)
	}
	go source.Run(ctx)
	o.Collectors = append(o.Collectors, certmetrics.Named("shards", source))
	return source, nil
}

// readShards sets the options through which the page, trading bots and FIX clients read the shards. It returns a
// function that closes them.
func (f *flags) readShards(ctx context.Context, o *web.Options) (stop func(), err error) {
	source, err := f.reader(ctx, o)
	if err != nil {
		return nil, err
	}
	file := &mapfile.File{Path: f.shards, Log: o.Log}
	m, err := file.Read()
	if err != nil {
		return nil, fmt.Errorf("%w: --shards: %w", program.ErrUsage, err)
	}
	if o.Lake, err = feed.DialLake(f.lakeServer, f.shards, source); err != nil {
		return nil, fmt.Errorf("%w: --lake-server: %w", program.ErrUsage, err)
	}
	storage, err := client.New(m, client.Options{TLS: source, LookAhead: true})
	if err != nil {
		return nil, fmt.Errorf("%w: --shards: %w", program.ErrUsage, err)
	}
	go file.Follow(ctx, storage)
	census.ConsultClocks(ctx, storage)
	o.Storage, o.Tapes = storage, tape.NewSet(storage, o.Log)
	c := watch.Config{Exchange: o.Exchange, Storage: storage, Tapes: o.Tapes, Log: o.Log}
	var own []*grpc.ClientConn
	stop = func() {
		o.Tapes.Close()
		o.Lake.Close()
		for _, c := range own {
			_ = c.Close() // its calls have ended
		}
		_ = storage.Close()
	}
	if source != o.Access.TLS { // only readers and operators get the page, and it shows more than a trader may ask for
		both, err := connect.Dial(ctx, f.exchanges, source)
		if err != nil {
			stop()
			return nil, err
		}
		own, c.Exchange = append(own, both), both
	}
	for _, address := range f.exchanges {
		one, err := connect.Dial(ctx, []string{address}, source)
		if err != nil {
			stop()
			return nil, err
		}
		own = append(own, one)
		c.Exchanges = append(c.Exchanges, watch.Exchange{Address: address, Conn: one})
	}
	o.Watch = watch.New(c)
	go o.Watch.Run(ctx)
	return stop, nil
}
